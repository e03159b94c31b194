"""Scripts that state which requests an SDK sends, and in which order."""
