package main

import (
	"context"
	"errors"

	"rukun.invalid/rukun"
)

var queueHandlers = map[string]handler{
	"queue.publish": func(ctx context.Context, c *command) (fields, error) {
		id, err := c.queue().Publish(ctx, c.Data.native, rukun.PublishOptions{
			ID: c.PublishID, Delay: c.DelayMs.duration(), Priority: c.Priority, Group: c.Group,
			Tenant: c.Tenant, Headers: c.Headers, Unique: c.Unique, Fence: c.Fence})
		return fields{"message_id": id}, err
	},
	"queue.publish_many": func(ctx context.Context, c *command) (fields, error) {
		var items []any
		for _, item := range c.Items {
			items = append(items, item.native)
		}
		ids, err := c.queue().PublishMany(ctx, items)
		return fields{"message_ids": ids}, err
	},
	"queue.take":    take,
	"queue.consume": consume,
	"queue.run": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.queue().Run(ctx, func(ctx context.Context, job *rukun.Job) error {
			_, err := c.callback(ctx, job.ID, keep(job))
			return err
		}, rukun.WorkerOptions{Concurrency: c.Concurrency, Visibility: c.VisibilityMs.duration()})
	},
	"job.ack": func(ctx context.Context, c *command) (fields, error) {
		var options rukun.AckOptions
		for _, item := range c.Publish {
			message := rukun.Message{Topic: item.Topic, Data: item.Data.native}
			options.Publish = append(options.Publish, message)
		}
		return nil, c.job().Ack(ctx, options)
	},
	"job.nack": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.job().NackAfter(ctx, c.DelayMs.duration(), c.reason())
	},
	"job.reject": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.job().Reject(ctx, c.reason())
	},
	"job.release": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.job().Release(ctx)
	},
	"job.extend": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.job().Extend(ctx, c.VisibilityMs.duration())
	},
	"job.state": func(_ context.Context, c *command) (fields, error) {
		return fields{"lost": c.job().Context().Err() != nil}, nil
	},
	"queue.redrive": func(ctx context.Context, c *command) (fields, error) {
		moved, err := c.queue().Redrive(ctx)
		return fields{"moved": moved}, err
	},
	"queue.subscribe": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.queue().Subscribe(ctx, *c.To, c.Filter)
	},
	"queue.unsubscribe": func(ctx context.Context, c *command) (fields, error) {
		deleted, err := c.queue().Unsubscribe(ctx, *c.To)
		return fields{"deleted": deleted}, err
	},
	"queue.subscriptions": func(ctx context.Context, c *command) (fields, error) {
		subscriptions, err := c.queue().Subscriptions(ctx)
		var topics []string
		for _, subscription := range subscriptions {
			topics = append(topics, subscription.To)
		}
		return fields{"to": topics}, err
	},
}

func take(ctx context.Context, c *command) (fields, error) {
	consumer := &c.queue().Consumer
	if c.Topics != nil {
		consumer = c.client().Queues(c.Topics)
	}
	options := rukun.TakeOptions{
		Wait: rukun.Forever, Max: c.Max, Visibility: c.VisibilityMs.duration(), Keepalive: c.Keepalive}
	if c.WaitMs != nil {
		options.Wait = c.WaitMs.duration()
	}
	batch, err := consumer.Take(ctx, options)
	var taken []fields
	for _, job := range batch {
		taken = append(taken, keep(job))
	}
	return fields{"jobs": taken}, err
}

func consume(ctx context.Context, c *command) (fields, error) {
	iterator := c.queue().Consume(ctx, rukun.ConsumeOptions{Max: c.Max})
	defer iterator.Close()
	var acked []fields
	for len(acked) < c.Count && iterator.Next() {
		if err := iterator.Job().Ack(ctx); err != nil {
			return nil, err
		}
		acked = append(acked, keep(iterator.Job()))
	}
	return fields{"jobs": acked}, iterator.Err()
}

// keep registers a job for later commands and describes it.
func keep(job *rukun.Job) fields {
	jobs.put(job.ID, job)
	return fields{"id": job.ID, "message_id": job.MessageID, "attempt": job.Attempt,
		"data": valueFields(job.Data), "topic": job.Topic, "headers": job.Headers, "tenant": job.Tenant}
}

func (c *command) queue() *rukun.Queue { return c.client().Queue(c.Topic) }
func (c *command) job() *rukun.Job     { return jobs.get(c.Job) }

func (c *command) reason() error {
	if c.Reason == "" {
		return nil
	}
	return errors.New(c.Reason)
}
