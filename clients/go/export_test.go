package rukun

import "time"

// WithPatience shortens the time until a client is unavailable, leaves a node or changes clusters.
func WithPatience(patience time.Duration) Option { return func(c *config) { c.patience = patience } }
