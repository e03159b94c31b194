"""Builds the requests of a queue, for both clients."""
