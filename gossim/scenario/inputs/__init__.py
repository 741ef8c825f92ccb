"""Hash the files, data, code and variables on which a result depends, so that gossim can detect changes."""
