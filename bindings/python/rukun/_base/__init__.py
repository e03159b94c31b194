"""Values and their conversions, and helpers that need no connection."""
