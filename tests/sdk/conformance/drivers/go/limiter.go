package main

import (
	"context"
	"errors"

	"rukun.invalid/rukun"
)

var limiterHandlers = map[string]handler{
	"limit.take": func(ctx context.Context, c *command) (fields, error) {
		decision, err := c.limiter().Take(ctx, c.cost())
		return fields{"allowed": decision.Allowed, "remaining": decision.Remaining,
			"retry_after_ms": decision.RetryAfter.Milliseconds()}, err
	},
	"limit.wait": func(ctx context.Context, c *command) (fields, error) {
		if c.WaitMs != nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, c.WaitMs.duration())
			defer cancel()
		}
		decision, err := c.limiter().Wait(ctx, c.cost())
		if errors.Is(err, rukun.ErrBusy) {
			err = nil
		}
		return fields{"allowed": decision.Allowed}, err
	},
}

func (c *command) limiter() *rukun.Limiter {
	limit := rukun.Limit{Rate: c.Rate, Per: c.PerMs.duration(), Burst: c.Burst}
	return c.client().Limiter(c.Name, limit)
}

func (c *command) cost() int64 {
	if c.Cost == nil {
		return 1
	}
	return *c.Cost
}
