"""The commands that help to choose an algorithm: `gossim advise`, `gossim map` and `gossim rank`."""
