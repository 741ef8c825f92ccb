"""Process-wide state: signals, the garbage collector, global random generators, and the console.

gossim also runs inside users' programs, so these modules restore such state after a call. There are exceptions:

- Importing `file_audit` installs an audit hook, which Python cannot remove. It only observes.
- `copies` keeps its objects, so that a later call can find them by name.
- A process that gossim owns, such as the command, keeps its settings of the garbage collector, signals and streams.
"""
