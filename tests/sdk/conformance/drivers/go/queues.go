package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
)

var queueHandlers = map[string]handler{
	"queue.publish": func(ctx context.Context, c *command) (fields, error) {
		options := rukun.PublishOptions{
			ID: c.PublishID, Delay: c.DelayMs.duration(), Priority: c.Priority, Group: c.Group,
			Tenant: c.Tenant, Headers: c.Headers, Unique: c.Unique, Fence: c.Fence, JobSet: c.Jobset,
			Replace: c.Replace, DelayMax: c.DelayMaxMs.duration()}
		if c.Detailed {
			published, err := c.queue().PublishDetailed(ctx, c.Data.native, options)
			return fields{"message_id": published.ID, "duplicate": published.Duplicate, "replaced": published.Replaced}, err
		}
		id, err := c.queue().Publish(ctx, c.Data.native, options)
		return fields{"message_id": id}, err
	},
	"queue.publish_many": publishMany,
	"queue.take":         take,
	"queue.consume":      consume,
	"queue.run":          run,
	"job.ack": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.job().Ack(ctx, c.ackOptions())
	},
	"job.snooze": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.job().Snooze(ctx, c.DelayMs.duration())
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
	"job.progress": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.job().Progress(ctx, c.Value.native)
	},
	"job.state": func(_ context.Context, c *command) (fields, error) {
		isStopping := false
		select {
		case <-c.job().Stopping():
			isStopping = true
		default:
		}
		return fields{"lost": c.job().Context().Err() != nil, "stopping": isStopping,
			"cancelled": errors.Is(c.job().Err(), rukun.ErrGone)}, nil
	},
	"queue.cancel": func(ctx context.Context, c *command) (fields, error) {
		existed, err := c.queue().Cancel(ctx, c.MessageID)
		return fields{"existed": existed}, err
	},
	"queue.status": func(ctx context.Context, c *command) (fields, error) {
		return statusFields(c.queue().Status(ctx, c.MessageID))
	},
	"queue.wait": func(ctx context.Context, c *command) (fields, error) {
		timeout := rukun.Forever
		if c.WaitMs != nil {
			timeout = c.WaitMs.duration()
		}
		return statusFields(c.queue().Wait(ctx, c.MessageID, timeout))
	},
	"queue.updates": func(ctx context.Context, c *command) (fields, error) {
		return nil, c.queue().Updates(ctx, c.MessageID, func(status api.QueueJobResponse) error {
			write(fields{"id": c.ID, "event": fields{"state": status.State, "attempts": status.Attempts,
				"progress": valueFields(status.Progress)}})
			return nil
		})
	},
	"queue.redrive": func(ctx context.Context, c *command) (fields, error) {
		moved, err := c.queue().Redrive(ctx)
		return fields{"moved": moved}, err
	},
	"queue.subscribe": func(ctx context.Context, c *command) (fields, error) {
		if c.Force {
			return nil, c.queue().ForceSubscribe(ctx, *c.To, c.Filter)
		}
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

func publishMany(ctx context.Context, c *command) (_ fields, err error) {
	var items []any
	var messages []rukun.Message
	for i, item := range c.Items {
		message := rukun.Message{Data: item.native}
		if c.Own != nil {
			own := c.Own[i]
			message.Topic, message.Options = own.Topic, rukun.PublishOptions{ID: own.ID,
				Unique: own.Unique, Replace: own.Replace, Priority: own.Priority}
		}
		items, messages = append(items, item.native), append(messages, message)
	}
	var ids []string
	switch {
	case c.Atomic != nil && !*c.Atomic:
		ids, err = c.queue().PublishAll(ctx, messages)
	case c.Own != nil:
		ids, err = c.queue().PublishMessages(ctx, messages)
	default:
		ids, err = c.queue().PublishMany(ctx, items)
	}
	return fields{"message_ids": ids}, err
}

func take(ctx context.Context, c *command) (fields, error) {
	options := rukun.TakeOptions{
		Wait: rukun.Forever, Max: c.Max, Visibility: c.VisibilityMs.duration(), Keepalive: c.Keepalive}
	if c.WaitMs != nil {
		options.Wait = c.WaitMs.duration()
	}
	batch, err := c.consumer().Take(ctx, options)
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

func run(ctx context.Context, c *command) (fields, error) {
	options := rukun.WorkerOptions{Concurrency: c.Concurrency, Visibility: c.VisibilityMs.duration(),
		Timeout: c.TimeoutMs.duration(), MaxHungHandlers: c.HungHandlersMax,
		ShutdownTimeout: c.ShutdownMs.duration()}
	for number, behavior := range c.Middleware {
		options.Middleware = append(options.Middleware, c.layer(number, behavior))
	}
	if c.TimeoutMs == -1 {
		options.Timeout = rukun.Forever
	}
	if c.OnError {
		options.OnError = func(_ *rukun.Job, err error) {
			fmt.Fprintf(os.Stderr, "on_error: %s %v\n", string(errorFields(err)["code"].(rukun.Code)), err)
		}
	}
	if rate := c.Limit.rate; rate != nil {
		rate.Client = c.Client
		options.Limiter = rate.limiter()
	}
	if c.Stopped {
		cancels.get(c.ID)()
	}
	var err error
	if c.DeliveriesMax == 0 {
		err = c.consumer().Run(ctx, c.handle, optionsOf(c, options)...)
	} else {
		worker := c.client().NewWorker(options)
		if c.Topics == nil {
			c.Topics = []string{c.Topic}
		}
		for _, topic := range c.Topics {
			worker.Handle(topic, c.handle, rukun.HandlerOptions{MaxDeliveries: c.DeliveriesMax})
		}
		err = worker.Run(ctx)
	}
	if errors.Is(err, rukun.ErrShutdownTimeout) {
		return fields{"unfinished": true}, nil
	}
	return nil, err
}

func (c *command) handle(ctx context.Context, job *rukun.Job) error {
	if c.Quick {
		return nil
	}
	if c.Echo {
		return job.Ack(ctx, rukun.AckOptions{Result: job.Data})
	}
	waiting := ctx
	if c.TimeoutMs != 0 || c.Deaf {
		waiting = context.Background()
	}
	event := keep(job)
	event["scope"] = scopeOf(ctx)
	message, err := c.awaitResume(waiting, job.ID, event)
	switch {
	case err != nil:
		return err
	case message.Crash:
		runtime.Goexit()
	case message.WaitFor != nil:
		status, err := c.client().Queue(message.WaitFor.Topic).Wait(ctx, message.WaitFor.MessageID, rukun.Forever)
		if err != nil {
			status.State = "interrupted"
		}
		write(fields{"id": c.ID, "event": fields{"waited": job.ID, "state": status.State}})
	case message.WaitForSet != nil:
		queue := c.client().Queue(message.WaitForSet.Topic)
		for _, set := range message.WaitForSet.Submit {
			if _, err := queue.JobSet(set.Name).Submit(ctx, make([]any, set.Count)); err != nil {
				return err
			}
		}
		if message.WaitForSet.Name == "" {
			return nil
		}
		_, err := job.WaitFor(ctx, queue.JobSet(message.WaitForSet.Name))
		if message.WaitForSet.Optional && errors.Is(err, rukun.ErrDeadlock) {
			return nil
		}
		return err
	case message.SnoozeMs != nil:
		return rukun.Snooze(message.SnoozeMs.duration())
	case message.Publish != nil:
		if err := job.Ack(ctx, message.ackOptions()); errors.Is(err, rukun.ErrFull) {
			return onFull(ctx, job, message.OnFull, err)
		}
	}
	return nil
}

func onFull(ctx context.Context, job *rukun.Job, reaction string, err error) error {
	switch reaction {
	case "ack":
		return job.Ack(ctx)
	case "raise":
		return err
	case "wrap":
		return fmt.Errorf("wrapped: %v", err)
	case "fail":
		return errors.New("another error")
	}
	return nil
}

func (c *command) ackOptions() (options rukun.AckOptions) {
	options.Result = c.Value.native
	for _, item := range c.Publish {
		options.Publish = append(options.Publish, rukun.Message{Topic: item.Topic, Data: item.Data.native,
			Options: rukun.PublishOptions{JobSet: item.Jobset, Unique: item.Unique, Replace: item.Replace,
				Tenant: tenantOf(item.Tenant)}})
	}
	return options
}

func statusFields(status api.QueueJobResponse, err error) (fields, error) {
	return fields{"state": status.State, "attempts": status.Attempts, "failures": status.Failures,
		"reason": status.Reason, "result": valueFields(status.Result), "successor": status.ID,
		"replaced_by": status.ReplacedBy, "waiting_for": status.WaitingFor}, err
}

// keep registers a job for later commands and describes it.
func keep(job *rukun.Job) fields {
	jobs.put(job.ID, job)
	return fields{"id": job.ID, "message_id": job.MessageID, "attempt": job.Attempt, "failures": job.Failures,
		"data": valueFields(job.Data), "topic": job.Topic, "headers": job.Headers, "tenant": job.Tenant,
		"group": job.Group, "priority": job.Priority, "published_at": job.PublishedAt.UnixMilli(), "is_final": job.IsFinal}
}

func (c *command) queue() *rukun.Queue { return c.client().Queue(c.Topic) }
func (c *command) job() *rukun.Job     { return jobs.get(c.Job) }

func (c *command) consumer() *rukun.Consumer {
	if c.Topics != nil {
		return c.client().Queues(c.Topics)
	}
	return &c.queue().Consumer
}

func (c *command) reason() error {
	if c.Reason == "" {
		return nil
	}
	return errors.New(c.Reason)
}
