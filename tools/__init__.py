"""The programs that build the manual, its findings and the notebooks. CONTRIBUTING.md names their make targets."""
