"""The second layer: give orders, baselines and `Pair` records. It reads no stored table, and writes no prose."""
