package rukun

import "time"

// WithPatience shortens the time until a client is unavailable, leaves a node or changes clusters.
func WithPatience(patience time.Duration) Option { return func(c *config) { c.patience = patience } }

// WithWriteOff shortens the time until a worker writes off a handler.
func WithWriteOff(options WorkerOptions, after time.Duration) WorkerOptions {
	options.writeOffAfter = after
	return options
}
