"""The parts of one `Worker.run`."""
