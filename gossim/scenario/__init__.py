"""Scenarios: immutable, validated descriptions of an experiment.

This package reads a YAML file or a dictionary, merges each arm with the shared sections, and reports all errors and
warnings with their paths. It also expands sweeps and `--vary`, derives message and window sizes, fingerprints the files
and code that a run depends on, and generates the JSON schema for editors. `controls` derives further arms from a
scenario, and `estimates` predicts its time and memory.
"""
