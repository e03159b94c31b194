package main

import (
	"context"
	"fmt"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

var jobSetHandlers = map[string]handler{
	"jobset.submit": func(ctx context.Context, c *command) (fields, error) {
		var items []any
		for _, item := range c.Items {
			items = append(items, item.native)
		}
		options := rukun.JobSetOptions{KeyByData: c.KeyByData, Jobs: rukun.PublishOptions{Unique: c.Unique, Tenant: tenantOf(c.Tenant)},
			OnComplete: &rukun.Message{Topic: *c.To, Data: c.Data.native}, SkipVerify: c.Verify != nil && !*c.Verify}
		if c.KeyField != "" {
			options.Key = func(job any) string { return fmt.Sprint(job.(map[string]any)[c.KeyField]) }
		}
		if c.AbortTo != "" {
			options.OnAbort = &rukun.Message{Topic: c.AbortTo}
		}
		return setFields(c.jobSet().Submit(ctx, items, optionsOf(c, options)...))
	},
	"jobset.pending": func(ctx context.Context, c *command) (fields, error) {
		var indexes []int64
		err := c.jobSet().Results(ctx, "pending", func(row api.JobsetResult) error {
			indexes = append(indexes, row.Index)
			return nil
		})
		return fields{"indexes": indexes}, err
	},
	"jobset.repair": func(ctx context.Context, c *command) (fields, error) {
		moved, err := c.queue().Redrive(ctx, rukun.RedriveOptions{ID: c.MessageID, Data: c.Data.native})
		return fields{"moved": moved}, err
	},
	"jobset.wait": func(ctx context.Context, c *command) (fields, error) {
		timeout := rukun.Forever
		if c.WaitMs != nil {
			timeout = c.WaitMs.duration()
		}
		return setFields(c.jobSet().Wait(ctx, timeout))
	},
	"jobset.cancel": func(ctx context.Context, c *command) (fields, error) {
		return setFields(c.jobSet().Cancel(ctx, rukun.JobSetCancelOptions{Keep: c.TTLMs.duration()}))
	},
	"jobset.results": func(ctx context.Context, c *command) (fields, error) {
		var rows []fields
		err := c.jobSet().Results(ctx, "", func(row api.JobsetResult) error {
			rows = append(rows, fields{"index": row.Index, "state": row.State, "reason": row.Reason,
				"result": valueFields(row.Result)})
			return nil
		})
		return fields{"rows": rows}, err
	},
	"jobset.redrive": func(ctx context.Context, c *command) (fields, error) {
		moved, err := c.jobSet().Redrive(ctx)
		return fields{"moved": moved}, err
	},
	"jobset.list": func(ctx context.Context, c *command) (fields, error) {
		sets, err := c.client().JobSetsInState(ctx, c.Topic, c.State)
		var names []string
		for _, set := range sets {
			names = append(names, set.Name)
		}
		return fields{"names": names}, err
	},
}

func (c *command) jobSet() *rukun.JobSet { return c.queue().JobSet(c.Name) }

func setFields(info rukun.JobSetInfo, err error) (fields, error) {
	return fields{"state": info.State, "total": info.Total, "created": info.Created}, err
}
