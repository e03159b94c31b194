"""Tracks which caller holds which grant, and what becomes of it."""
