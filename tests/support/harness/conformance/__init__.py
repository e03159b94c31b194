"""Runs the conformance scenarios: driver processes, clusters and faults."""
