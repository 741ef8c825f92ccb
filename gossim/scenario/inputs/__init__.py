"""Digests of what determines a result besides its scenario: files, data, code, and the values that code reads."""
