"""What the pages show of an asset, prepared for the templates."""
