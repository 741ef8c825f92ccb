"""Safe file access that the rest of gossim builds on.

This package provides atomic writes, directory locks, path checks, parsers for stored JSON and strict YAML 1.2, the
version of the stored file formats, the location of the shipped scenarios, and the trust level that decides whether the
modules and files named in a scenario may be used. Parsers for user-supplied data files are in `gossim.readers`.
"""
