"""Read the options and files of `gossim advise`, and record how gossim interpreted them."""
