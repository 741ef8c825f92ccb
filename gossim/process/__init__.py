"""Process-wide state: signals, the garbage collector, global random generators, and the console.

Each module changes its state for a limited time and then restores it, because gossim also runs inside users' programs.
"""
