"""Carry out runs, sweeps and hyperparameter searches, and store their results.

A run consists of tasks, each one arm with one seed. The scheduler hands them to a backend, which simulates them, and a
task store collects their outcomes. Finished tasks and checkpoints are saved, so an interrupted run can resume.
"""
