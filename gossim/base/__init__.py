"""What all layers use: errors, units, limits, random streams, validation, and access to files and to the process."""
