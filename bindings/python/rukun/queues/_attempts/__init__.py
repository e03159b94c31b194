"""An attempt at a job, and the requests that settle it. Start with `attempt`."""
