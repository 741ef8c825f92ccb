"""The `gossim` command-line interface.

Each command has one module, and `main` registers the commands and converts errors to messages and exit statuses. A
command parses its options, calls the library and prints the result. Options that several commands share are in
`options`. Commands import heavy packages only when they run, so that `--help` is fast.
"""
