"""Work that a crash, a lost event or a lost database left behind."""
