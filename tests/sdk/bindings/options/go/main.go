// Tries each option of the Go SDK for test_sdk_options.py. The argument is the node's address.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"time"

	"rukun.invalid/rukun"
)

var (
	ctx    = context.Background()
	client *rukun.Client
)

func mark(name, label string, err error) {
	problem := ""
	if err != nil && !errors.Is(err, rukun.ErrForbidden) {
		problem = err.Error()
	}
	if _, err := client.Cache("").Put(ctx, "mark", name+"\t"+label+"\t"+problem); err != nil {
		panic(err)
	}
}

// values returns what to try for a type. A field's zero value means that it is not set, so the
// value "set" shows that it has an effect at all.
func values(kind reflect.Type) map[string]any {
	switch {
	case kind == reflect.TypeOf(time.Second):
		return map[string]any{"zero": 0, "set": time.Minute + time.Second, "negative": -time.Second, "bare-number": 3600}
	case kind == reflect.TypeOf(time.Time{}):
		return map[string]any{"set": time.Unix(4e9, 0)}
	case kind == reflect.TypeOf(new(int64)):
		return map[string]any{"set": new(int64)}
	case kind == reflect.TypeOf(new(rukun.Message)):
		return map[string]any{"set": &rukun.Message{Topic: "next"}}
	case kind == reflect.TypeOf([]rukun.Message{}):
		return map[string]any{"set": []rukun.Message{{Topic: "next"}}}
	case kind == reflect.TypeOf(rukun.PublishOptions{}):
		return map[string]any{"set": rukun.PublishOptions{Group: "g"}, "bare-number": rukun.PublishOptions{TTL: 3600}}
	case kind == reflect.TypeOf(map[string]string{}):
		return map[string]any{"set": map[string]string{"a": ""}}
	case kind.Kind() == reflect.Int || kind.Kind() == reflect.Int64:
		return map[string]any{"zero": 0, "set": 3, "negative": -1}
	case kind.Kind() == reflect.String:
		return map[string]any{"zero": "", "set": "y"}
	case kind.Kind() == reflect.Bool:
		return map[string]any{"set": true}
	case kind.Kind() == reflect.Interface:
		return map[string]any{"set": 0, "empty": ""}
	case kind.Kind() == reflect.Pointer:
		return map[string]any{"set": reflect.New(kind.Elem()).Interface()}
	}
	return map[string]any{"zero": reflect.Zero(kind).Interface()}
}

// fields tries each field of an option struct, beside those that base has.
func fields[T any](base T, call func(T) error) {
	kind := reflect.TypeOf(base)
	for _, field := range reflect.VisibleFields(kind) {
		if !field.IsExported() {
			continue
		}
		name := kind.Name() + "(" + field.Name + ")"
		mark(name, "unset", call(base))
		mark(name, "unset", call(base))
		for label, value := range values(field.Type) {
			options := base
			target := reflect.ValueOf(&options).Elem().FieldByIndex(field.Index)
			if label != "zero" || !target.IsZero() {
				target.Set(reflect.ValueOf(value).Convert(field.Type))
				mark(name, label, call(options))
			}
		}
	}
}

// functions tries each function that returns an option, with one value for all its parameters.
func functions[T any](byName map[string]any, call func(...T) error) {
	for name, function := range byName {
		kind := reflect.TypeOf(function)
		tries := map[string]any{"set": nil}
		if kind.NumIn() > 0 {
			tries = values(kind.In(0))
		}
		mark(name+"()", "unset", call())
		mark(name+"()", "unset", call())
		for label, value := range tries {
			arguments := make([]reflect.Value, kind.NumIn())
			for i := range arguments {
				arguments[i] = reflect.ValueOf(value).Convert(kind.In(i))
			}
			mark(name+"()", label, call(reflect.ValueOf(function).Call(arguments)[0].Interface().(T)))
		}
	}
}

func second[T any](_ T, err error) error { return err }

func lock(c *rukun.Client, options ...rukun.LockOption) error {
	held, err := c.Lock(ctx, "l", append([]rukun.LockOption{rukun.Owner("o"), rukun.Lease(time.Hour)}, options...)...)
	if err != nil {
		return err
	}
	return held.Release(ctx)
}

func connect(options ...rukun.Option) error {
	own, err := rukun.Connect(ctx, append([]rukun.Option{rukun.WithEndpoints(os.Args[1]), rukun.WithName("n")}, options...)...)
	if err != nil {
		return err
	}
	defer own.Close()
	held, err := own.Lock(ctx, "l", rukun.Owner("o"))
	if err != nil {
		return err
	}
	if err := held.Release(ctx); err != nil {
		return err
	}
	return second(own.Cache("c").Entry(ctx, "k"))
}

func handle(context.Context, *rukun.Job) error { return nil }

func tryQueues() {
	queue := client.Queue("t")
	fields(rukun.PublishOptions{Unique: "u"}, func(o rukun.PublishOptions) error { return second(queue.Publish(ctx, 1, o)) })
	fields(rukun.PeekOptions{}, func(o rukun.PeekOptions) error { return second(queue.Peek(ctx, o)) })
	fields(rukun.RedriveOptions{}, func(o rukun.RedriveOptions) error { return second(queue.Redrive(ctx, o)) })
	tenant := queue.Tenant("a")
	fields(rukun.RemoveOptions{}, func(o rukun.RemoveOptions) error { return second(tenant.Remove(ctx, o)) })
	fields(rukun.SelectionRedriveOptions{}, func(o rukun.SelectionRedriveOptions) error { return second(tenant.Redrive(ctx, o)) })
	fields(rukun.Plan{RateMax: 5}, func(o rukun.Plan) error { return tenant.SetPlan(ctx, o) })
	fields(rukun.JobSetOptions{}, func(o rukun.JobSetOptions) error {
		return second(queue.JobSet("s").Submit(ctx, []any{1}, o))
	})
	fields(rukun.JobSetCancelOptions{}, func(o rukun.JobSetCancelOptions) error { return second(queue.JobSet("s").Cancel(ctx, o)) })
	fields(rukun.AckOptions{}, func(o rukun.AckOptions) error {
		jobs, err := queue.Take(ctx)
		if err != nil {
			return err
		}
		return jobs[0].Ack(ctx, o)
	})
	fields(rukun.ConsumerOptions{}, func(o rukun.ConsumerOptions) error {
		return second(client.Queues([]string{"closed", "u"}, o).Take(ctx))
	})
	fields(rukun.TakeOptions{}, func(o rukun.TakeOptions) error { return second(client.Queue("closed").Take(ctx, o)) })
	fields(rukun.ConsumeOptions{Visibility: time.Hour}, func(o rukun.ConsumeOptions) error {
		jobs := client.Queue("closed").Consume(ctx, o)
		jobs.Next()
		return jobs.Err()
	})
	fields(rukun.WorkerOptions{}, func(o rukun.WorkerOptions) error {
		worker := client.NewWorker(o)
		worker.Handle("closed", handle)
		worker.Handle("u", handle)
		return worker.Run(ctx)
	})
	fields(rukun.HandlerOptions{}, func(o rukun.HandlerOptions) error {
		worker := client.NewWorker()
		worker.Handle("closed", handle, o)
		return worker.Run(ctx)
	})
}

func main() {
	var err error
	if client, err = rukun.Connect(ctx, rukun.WithEndpoints(os.Args[1]), rukun.WithDeadline(time.Minute)); err != nil {
		panic(err)
	}
	cache := client.Cache("c")
	fields(rukun.PutOptions{}, func(o rukun.PutOptions) error { return second(cache.Put(ctx, "k", 1, o)) })
	fields(rukun.AddOptions{}, func(o rukun.AddOptions) error { return second(cache.Add(ctx, "k", 1, o)) })
	fields(rukun.FillOptions{TTL: time.Hour}, func(o rukun.FillOptions) error {
		return cache.Fill(ctx, "k", new(int), func(context.Context) (any, error) { return 1, nil }, o)
	})
	fields(rukun.Limit{Rate: 5}, func(o rukun.Limit) error { return second(client.Limiter("r", o).Take(ctx, 1)) })
	fields(rukun.ScheduleSpec{Topic: "t", Every: time.Hour}, func(o rukun.ScheduleSpec) error {
		return second(client.Schedule("s").Set(ctx, o))
	})
	tryQueues()
	functions(map[string]any{
		"Wait": rukun.Wait, "Shared": rukun.Shared, "Lease": rukun.Lease, "Owner": rukun.Owner,
		"Reentrant": rukun.Reentrant, "DeadlockPriority": rukun.DeadlockPriority, "MinHold": rukun.MinHold,
		"MaxHold": rukun.MaxHold, "LockDelay": rukun.LockDelay,
	}, func(options ...rukun.LockOption) error { return lock(client, options...) })
	functions(map[string]any{
		"WithCluster": rukun.WithCluster, "WithCA": rukun.WithCA, "WithClientCert": rukun.WithClientCert,
		"WithDeadline": rukun.WithDeadline, "WithSessionTTL": rukun.WithSessionTTL, "WithName": rukun.WithName,
		"WithLazyConnect": rukun.WithLazyConnect, "WithHeaderInjector": rukun.WithHeaderInjector,
		"WithCallHook": rukun.WithCallHook, "WithStateCallback": rukun.WithStateCallback,
		"WithToken": rukun.WithToken, "WithTokenFile": rukun.WithTokenFile, "WithTokenFunc": rukun.WithTokenFunc,
		"WithStaleReads": rukun.WithStaleReads,
	}, connect)
	fmt.Println("done")
}
