package main

import (
	"context"
	"fmt"
	"strconv"

	"rukun.invalid/rukun"
)

type scopeKey struct{}

func scopeOf(ctx context.Context) string {
	scope, _ := ctx.Value(scopeKey{}).(string)
	return scope
}

func (c *command) layer(number int, behavior string) rukun.Middleware {
	failure := fmt.Errorf("middleware %d failed", number)
	return func(ctx context.Context, job *rukun.Job, next func(context.Context) error) error {
		write(fields{"id": c.ID, "event": fields{"enters": number}})
		switch behavior {
		case "fail_before":
			return failure
		case "ack_before":
			return job.Ack(ctx)
		case "skip":
			return nil
		case "hang":
			select {}
		}
		err := next(context.WithValue(ctx, scopeKey{}, scopeOf(ctx)+strconv.Itoa(number)))
		write(fields{"id": c.ID, "event": fields{"leaves": number, "failed": err != nil && !rukun.IsSnooze(err)}})
		switch behavior {
		case "fail_after":
			return failure
		case "ack_after":
			return job.Ack(ctx)
		case "swallow":
			return nil
		}
		return err
	}
}
