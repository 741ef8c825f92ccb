"""Read the options and files of `gossim advise`, and record how they were understood."""
