"""Descriptions of an asset for other tools: `polyshare export`, and `polyshare show --kserve`."""
