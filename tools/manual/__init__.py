"""The hooks with which MkDocs builds the manual."""
