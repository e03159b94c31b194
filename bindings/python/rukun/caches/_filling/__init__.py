"""The keys and the steps of `fill` and `memoize`."""
