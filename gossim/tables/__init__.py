"""The result tables of a run, and the run directory that stores them.

`columns` defines every table. `probe_rows` and `recording` turn the plain records of the two planes (probe
statistics, measurements and the summary of a finished simulation) into rows; nothing here reads a live simulation.
`run_directory` writes and reads the Parquet files and the manifest, `parts` stores the state of an unfinished run, and
`run_data` holds a run in memory. Long tables are written and read in pieces, so they may be larger than memory.

A *task* is one arm with one seed. The manifest lists the tasks under its key `runs`.
"""
