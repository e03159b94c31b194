"""The steps of a job set's methods, for both clients."""
