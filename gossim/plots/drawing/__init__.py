"""What the figures share: styles of arms, axes, bands, lines, panels and layout."""
