"""Fits tags, keys and batches into the requests of a cache."""
