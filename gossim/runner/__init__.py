"""Run, sweep and tune scenarios, and write their directories.

A run consists of tasks, each one arm with one seed. The scheduler hands them to a backend, which simulates them, and a
task store collects their outcomes. Finished tasks and checkpoints are saved, so an interrupted run can resume.
"""
