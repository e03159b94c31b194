package main

import (
	"context"

	"rukun.invalid/rukun"
)

var scheduleHandlers = map[string]handler{
	"schedule.set": func(ctx context.Context, c *command) (fields, error) {
		next, err := c.schedule().Set(ctx, rukun.ScheduleSpec{Topic: c.Topic, Data: c.Data.native,
			Every: c.EveryMs.duration(), Cron: c.Cron, Timezone: c.Timezone})
		return fields{"next_at_ms": next.UnixMilli()}, err
	},
	"schedule.pause": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.schedule().Pause(ctx)
	},
	"schedule.resume": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.schedule().Resume(ctx)
	},
	"schedule.run": func(ctx context.Context, c *command) (fields, error) {
		_, err := c.schedule().Run(ctx)
		return nil, err
	},
	"schedule.delete": func(ctx context.Context, c *command) (fields, error) {
		deleted, err := c.schedule().Delete(ctx)
		return fields{"deleted": deleted}, err
	},
	"schedule.list": func(ctx context.Context, c *command) (fields, error) {
		schedules, err := c.client().Schedules(ctx, c.Prefix)
		var listed []fields
		for _, schedule := range schedules {
			listed = append(listed, fields{"name": schedule.Name, "paused": schedule.Paused})
		}
		return fields{"schedules": listed}, err
	},
}

func (c *command) schedule() *rukun.Schedule { return c.client().Schedule(c.Name) }
