"""Runs handlers. A scheduler decides, and a runner carries its steps out."""
