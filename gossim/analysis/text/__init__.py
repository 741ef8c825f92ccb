"""The third layer: word the comparisons as headlines, tables and notes. It reads no stored table."""
