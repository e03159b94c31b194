package main

import (
	"context"
	"errors"

	"rukun.invalid/rukun"
)

type heldLock struct {
	*rukun.Lock
	leadership *rukun.Leadership // nil for a plain lock
	lost       chan struct{}
}

// watch closes lost when the SDK announces the loss through the lock's context.
func (h *heldLock) watch(ctx context.Context) {
	<-ctx.Done()
	if h.State() == rukun.StateLost {
		close(h.lost)
	}
}

var lockHandlers = map[string]handler{
	"lock.acquire": func(ctx context.Context, c *command) (fields, error) {
		return c.hold(c.client().Lock(ctx, c.Name, c.lockOptions()...))
	},
	"lock.semaphore": func(ctx context.Context, c *command) (fields, error) {
		return c.hold(c.client().Semaphore(ctx, c.Name, c.Limit.holders, c.lockOptions()...))
	},
	"lock.many": func(ctx context.Context, c *command) (fields, error) {
		var resources []rukun.Resource
		for i, name := range append(c.Names, c.SharedNames...) {
			resources = append(resources, rukun.Resource{Name: name, Shared: i >= len(c.Names)})
		}
		return c.hold(c.client().LockAll(ctx, resources, c.lockOptions()...))
	},
	"lock.release": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.lock().Release(ctx)
	},
	"lock.extend": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.lock().Extend(ctx, c.LeaseMs.duration())
	},
	"lock.upgrade": func(ctx context.Context, c *command) (fields, error) {
		err := c.lock().Upgrade(ctx, c.lockOptions()...)
		return fields{"fence": c.lock().Fence()}, err
	},
	"lock.state": func(_ context.Context, c *command) (fields, error) {
		return fields{"fence": c.lock().Fence(), "held": c.lock().Err() == nil, "left_ms": c.lock().Remaining().Milliseconds()}, nil
	},
	"lock.wait_lost": func(ctx context.Context, c *command) (fields, error) {
		select {
		case <-c.lock().lost:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	},
	"election.campaign": func(ctx context.Context, c *command) (fields, error) {
		leadership, err := c.election().Campaign(ctx, c.Value.native.(string), c.lockOptions()...)
		if err != nil {
			return nil, err
		}
		result, err := c.hold(leadership.Lock, nil)
		locks.get(c.ID).leadership = leadership
		return result, err
	},
	"election.resign": func(ctx context.Context, c *command) (fields, error) {
		if c.To != nil {
			return nil, c.lock().leadership.ResignTo(ctx, *c.To)
		}
		return nil, c.lock().leadership.Resign(ctx)
	},
	"election.leader": func(ctx context.Context, c *command) (fields, error) {
		leader, err := c.election().Leader(ctx)
		if errors.Is(err, rukun.ErrNotFound) {
			return fields{"found": false}, nil
		}
		return fields{"found": true, "value": leader.Value, "fence": leader.Fence}, err
	},
	"election.observe": func(ctx context.Context, c *command) (fields, error) {
		notify := func(leader rukun.Leader) error {
			write(fields{"id": c.ID, "event": fields{"value": leader.Value, "fence": leader.Fence}})
			return nil
		}
		if !c.Vacancies {
			return nil, c.election().Observe(ctx, notify)
		}
		return nil, c.election().ObserveWithVacancies(ctx, func(leader *rukun.Leader) error {
			if leader == nil {
				return notify(rukun.Leader{})
			}
			return notify(*leader)
		})
	},
}

func (c *command) lock() *heldLock           { return locks.get(c.Lock) }
func (c *command) election() *rukun.Election { return c.client().Election(c.Election) }

func (c *command) hold(lock *rukun.Lock, err error) (fields, error) {
	if err != nil {
		return nil, err
	}
	held := &heldLock{Lock: lock, lost: make(chan struct{})}
	locks.put(c.ID, held)
	go held.watch(lock.Context())
	return fields{"fence": lock.Fence(), "owner": lock.Owner()}, nil
}

func (c *command) lockOptions() []rukun.LockOption {
	var options []rukun.LockOption
	if c.WaitMs != nil {
		options = append(options, rukun.Wait(c.WaitMs.duration()))
	}
	if c.LeaseMs != 0 {
		options = append(options, rukun.Lease(c.LeaseMs.duration()))
	}
	if c.Owner != "" {
		options = append(options, rukun.Owner(c.Owner))
	}
	if c.MaxHoldMs != 0 {
		options = append(options, rukun.MaxHold(c.MaxHoldMs.duration()))
	}
	if c.Priority != 0 {
		options = append(options, rukun.DeadlockPriority(c.Priority))
	}
	if c.Shared {
		options = append(options, rukun.Shared())
	}
	if c.Reentrant {
		options = append(options, rukun.Reentrant())
	}
	return options
}
