"""What the Python tests and benchmarks share: nodes, Redis servers, faults, loads and clients."""
