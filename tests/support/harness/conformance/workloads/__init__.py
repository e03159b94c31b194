"""Generated workloads for workers."""
