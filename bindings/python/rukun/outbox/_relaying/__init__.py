"""Writes the rows of an outbox table, and relays them to the cluster."""
