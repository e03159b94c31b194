package main

import (
	"context"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

var tenantHandlers = map[string]handler{
	"queue.set_rates": func(ctx context.Context, c *command) (fields, error) {
		rate, period := api.Ptr(c.RateMax), int64(c.RatePeriodMs)
		return nil, c.queue().Configure(ctx, api.QueueConfigureRequest{
			RateMax: rate, TenantRateMax: rate, RatePeriodMs: period, TenantRatePeriodMs: period})
	},
	"queue.pause": func(ctx context.Context, c *command) (fields, error) {
		pause, pauseFor := c.queue().Pause, c.queue().PauseFor
		if c.By != "" {
			pause, pauseFor = c.selection().Pause, c.selection().PauseFor
		}
		if c.ForMs != nil {
			return nil, pauseFor(ctx, c.ForMs.duration())
		}
		return nil, pause(ctx)
	},
	"queue.resume": func(ctx context.Context, c *command) (fields, error) {
		if c.By != "" {
			return nil, c.selection().Resume(ctx)
		}
		return nil, c.queue().Resume(ctx)
	},
	"selection.peek": func(ctx context.Context, c *command) (fields, error) {
		messages, err := c.selection().Peek(ctx, rukun.PeekOptions{Dead: c.Dead, Limit: c.Count})
		var ids []string
		for _, message := range messages {
			ids = append(ids, message.MessageID)
		}
		return fields{"message_ids": ids}, err
	},
	"selection.redrive": func(ctx context.Context, c *command) (fields, error) {
		var options rukun.SelectionRedriveOptions
		if c.To != nil {
			options.To = *c.To
		}
		count, err := c.selection().Redrive(ctx, options)
		return fields{"count": count}, err
	},
	"selection.remove": func(ctx context.Context, c *command) (fields, error) {
		count, err := c.selection().Remove(ctx, rukun.RemoveOptions{Dead: c.Dead, State: c.State, Finished: c.Finished})
		return fields{"count": count}, err
	},
	"tenant.set_plan": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.queue().Tenant(c.Name).SetPlan(ctx, rukun.Plan{
			InFlightMax: c.InFlightMax, RateMax: c.RateMax, RatePeriod: c.RatePeriodMs.duration()})
	},
	"tenant.remove_plan": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.queue().Tenant(c.Name).RemovePlan(ctx)
	},
	"tenant.counts": func(ctx context.Context, c *command) (fields, error) {
		counts, err := c.queue().Tenant(c.Name).Counts(ctx)
		return fields{"ready": counts.Ready, "in_flight": counts.InFlight}, err
	},
	"queue.controls": func(ctx context.Context, c *command) (fields, error) {
		controls, err := c.queue().Controls(ctx)
		var items []fields
		for _, at := range controls {
			items = append(items, fields{"tenant": at.Tenant, "group": at.Group, "in_flight_max": at.InFlightMax,
				"rate_max": at.RateMax, "rate_period_ms": at.RatePeriodMs, "paused": at.Paused, "resume_at": at.ResumeAt})
		}
		return fields{"items": items}, err
	},
	"queue.blocked_groups": func(ctx context.Context, c *command) (fields, error) {
		groups, err := c.queue().BlockedGroups(ctx)
		var items []fields
		for _, at := range groups {
			items = append(items, fields{"group": at.Group, "id": at.ID, "state": at.State, "reason": at.Reason,
				"tenant": at.Tenant, "messages": at.Messages})
		}
		return fields{"items": items}, err
	},
	"queue.status_by_key": func(ctx context.Context, c *command) (fields, error) {
		status, err := c.keys().StatusByKey(ctx, c.Unique)
		return fields{"message_id": status.ID, "state": status.State}, err
	},
	"queue.cancel_by_key": func(ctx context.Context, c *command) (fields, error) {
		existed, err := c.keys().CancelByKey(ctx, c.Unique)
		return fields{"existed": existed}, err
	},
}

func tenantOf(name string) string {
	if name == "-" {
		return rukun.NoTenant
	}
	return name
}

type keyScope interface {
	StatusByKey(ctx context.Context, key string) (api.QueueJobResponse, error)
	CancelByKey(ctx context.Context, key string) (bool, error)
}

func (c *command) keys() keyScope {
	if c.Tenant == "" {
		return c.queue()
	}
	return c.queue().Tenant(tenantOf(c.Tenant))
}

func (c *command) selection() *rukun.Selection {
	if c.By == "tenant" {
		return &c.queue().Tenant(c.Name).Selection
	}
	return c.queue().Group(c.Name)
}
