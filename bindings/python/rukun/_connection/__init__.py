"""The connection to a cluster: it makes calls, and knows no locks, queues or caches."""
