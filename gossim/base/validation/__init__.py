"""Validated types for the values in a scenario, and readable messages for invalid values.

Scenario sections are immutable pydantic models. This package provides their base class, bounded number types, values
with units such as `5 ms`, and sections that are selected by name. It also converts pydantic's errors to the form `path
= value: rule`. `gossim.schema` has the public types.
"""
