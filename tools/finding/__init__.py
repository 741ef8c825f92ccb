"""The published comparison of gossip with synchronous SGD: `python -m tools.finding DIRECTORY`."""
