"""Tables in text files: encodings, separators, headers, numbers and units."""
