package rukun

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"rukun.invalid/rukun/api"
)

const defaultMaxBackoff = 5 * time.Minute // Of a new topic.

// ErrShutdownTimeout is returned by a worker whose handlers did not finish within
// WorkerOptions.ShutdownTimeout. Those handlers may still be running.
var ErrShutdownTimeout = errors.New("rukun: jobs were still running at the shutdown timeout")

// ErrHandlerTimeout is the failure of a job whose handler did not return within its Timeout.
var ErrHandlerTimeout = errors.New("rukun: the handler exceeded its timeout")

// ErrHungHandlers is returned by a worker that has reached WorkerOptions.MaxHungHandlers. Only the
// end of the process stops those handlers.
var ErrHungHandlers = errors.New("rukun: too many handlers are hung")

// Snooze returns an error with which a Handler postpones its job, as Job.Snooze does.
func Snooze(delay time.Duration) error { return &snoozeError{delay} }

type snoozeError struct{ delay time.Duration }

func (e *snoozeError) Error() string { return fmt.Sprintf("rukun: snooze for %s", e.delay) }

func asSnooze(err error) (snooze *snoozeError) {
	// Unwrapping panics on a nil pointer inside the interface, which a handler may return.
	defer func() { _ = recover() }()
	errors.As(err, &snooze)
	return snooze
}

// Handler processes one job. If it returns nil, the job is acked. If it returns an error or
// panics, the job is nacked with that reason. A handler can also return Snooze, or settle the job
// itself.
//
// ctx has the values of the worker's context. It is cancelled if the job is lost (see Job.Err), and
// at the handler's timeout or the shutdown timeout, but not when a graceful shutdown begins (see
// Job.Stopping). It has no lock holder, so handlers exclude each other even if the worker runs under
// a lock or with a context from WithHolder.
type Handler func(ctx context.Context, job *Job) error

// WorkerOptions modify Consumer.Run and Client.NewWorker.
type WorkerOptions struct {
	// Concurrency is how many jobs run at once, over all topics. Default: 8.
	Concurrency int
	// Visibility is the time until the jobs of a dead worker are redelivered. It does not limit
	// the run time of a handler. Default: the shortest visibility timeout of the topics, which
	// needs permission for queue.info.
	Visibility time.Duration
	// Timeout limits the run time of a handler. The worker then cancels its context, nacks the job
	// with ErrHandlerTimeout and frees the slot. It skips a topic while more than Concurrency of
	// its handlers continue after their timeout, for up to 30 seconds each. Default: none.
	Timeout time.Duration
	// Limiter must grant one token before a job starts. Otherwise, the job is snoozed.
	Limiter *Limiter
	// ShutdownTimeout is how long handlers can continue after the worker's context ends. It can be
	// Forever. Default: 25 seconds.
	ShutdownTimeout time.Duration
	// StrictOrder makes a Worker prefer the topics that were registered first. By default they take
	// turns. Consumer.Run uses the consumer's own order.
	StrictOrder bool
	// Rotate gives each topic of a Worker a whole batch per turn. It overrides StrictOrder.
	Rotate bool
	// OnError receives the errors of handlers, and of requests that the worker cannot complete.
	// job is nil if the error does not concern a job. It is called concurrently. Default: log.Print.
	OnError func(job *Job, err error)
	// MaxHungHandlers stops the worker with ErrHungHandlers when this many handlers are still running
	// 30 seconds after their timeout or the cancellation of their job. Default: no limit.
	MaxHungHandlers int
	// Middleware runs around each handler. The first is outermost.
	Middleware []Middleware

	writeOffAfter time.Duration
}

func workerOptions(options []WorkerOptions) (WorkerOptions, error) {
	o, err := only(options)
	if o.Concurrency < 0 {
		err = newError(ErrOutOfBounds, "Concurrency: got %d; pass at least 1", o.Concurrency)
	}
	if o.Timeout < 0 {
		err = negativeTimeoutError(o.Timeout)
	}
	if o.MaxHungHandlers < 0 {
		err = newError(ErrOutOfBounds, "MaxHungHandlers: got %d; pass at least 1", o.MaxHungHandlers)
	}
	for i, middleware := range o.Middleware {
		if middleware == nil {
			err = newError(ErrInvalid, "Middleware[%d] is nil; pass a function", i)
		}
	}
	if o.writeOffAfter == 0 {
		o.writeOffAfter = writeOffAfter
	}
	if o.Concurrency == 0 {
		o.Concurrency = 8
	}
	if o.ShutdownTimeout == 0 {
		o.ShutdownTimeout = 25 * time.Second
	}
	if o.OnError == nil {
		o.OnError = logWorkerError
	}
	return o, err
}

func negativeTimeoutError(timeout time.Duration) error {
	return newError(ErrOutOfBounds, "Timeout: got %s; pass a positive duration", timeout)
}

func logWorkerError(job *Job, err error) {
	if job == nil {
		log.Printf("rukun: worker: %v", err)
	} else {
		log.Printf("rukun: %v: %v", job, err)
	}
}

// Run calls handler for each job, in up to WorkerOptions.Concurrency goroutines, and keeps each job
// alive while its handler runs.
//
// When ctx ends, Run takes no more jobs, waits for the running handlers and returns nil. After the
// shutdown timeout, it requeues the unfinished jobs without counting a failure and returns
// ErrShutdownTimeout. Run outlasts an outage, and so does the ack or nack of a finished job. It
// returns another error only if the client is closed, if the cluster rejects its token or
// options at startup, or at WorkerOptions.MaxHungHandlers.
func (c *Consumer) Run(ctx context.Context, handler Handler, options ...WorkerOptions) error {
	o, err := workerOptions(options)
	if err != nil {
		return err
	}
	if handler == nil {
		return newError(ErrInvalid, "handler is nil; pass a function")
	}
	single := newRoute(handler, HandlerOptions{}, o)
	return newRunner(c, func(string) *route { return single }, o).run(ctx)
}

// HandlerOptions modify Worker.Handle. Except for Timeout and Limiter, they become settings of the
// topic whenever a Worker starts, so they apply to all of the topic's consumers. A zero field
// leaves its setting unchanged.
type HandlerOptions struct {
	// MaxDeliveries is the number of deliveries after which a failed job is dead-lettered.
	MaxDeliveries int
	// Backoff is the delay before the first retry. It doubles with each failure.
	Backoff time.Duration
	// MaxBackoff is the longest delay. With Backoff, it defaults to 5 minutes or Backoff, whichever
	// is longer.
	MaxBackoff time.Duration
	// Jitter is the longest random time that is added to each backoff.
	Jitter time.Duration
	// Keep is how long the status and result of a finished job stay available.
	Keep time.Duration
	// DeadTopic receives the dead letters.
	DeadTopic string
	// Schedule declares a schedule with the topic's name that publishes to the topic. Its Topic is
	// ignored.
	Schedule *ScheduleSpec
	// Timeout replaces WorkerOptions.Timeout. It can be Forever.
	Timeout time.Duration
	// Limiter replaces WorkerOptions.Limiter.
	Limiter *Limiter
}

// Worker serves up to 64 topics with one long poll and a handler for each topic.
type Worker struct {
	client   *Client
	options  WorkerOptions
	topics   []string
	handlers map[string]registration
	err      error // The first invalid argument.
}

type registration struct {
	route   *route
	options HandlerOptions
}

// NewWorker returns a worker without handlers.
func (c *Client) NewWorker(options ...WorkerOptions) *Worker {
	o, err := workerOptions(options)
	return &Worker{client: c, options: o, handlers: map[string]registration{}, err: err}
}

// Handle registers the handler of a topic. Call it before Run, which reports invalid arguments.
func (w *Worker) Handle(topic string, handler Handler, options ...HandlerOptions) {
	o, err := only(options)
	if _, exists := w.handlers[topic]; exists {
		err = newError(ErrInvalid, "topic %q already has a handler; register only one", topic)
	}
	if handler == nil {
		err = newError(ErrInvalid, "the handler of topic %q is nil; pass a function", topic)
	}
	if o.Timeout < 0 {
		err = negativeTimeoutError(o.Timeout)
	}
	if w.err == nil {
		w.err = err
	}
	w.topics = append(w.topics, topic)
	w.handlers[topic] = registration{newRoute(handler, o, w.options), o}
}

// Run applies the settings and schedules of the topics, and then works as Consumer.Run does. It
// applies them again whenever the client switches to another cluster.
func (w *Worker) Run(ctx context.Context) error {
	consumer := w.client.Queues(w.topics, ConsumerOptions{RoundRobin: !w.options.StrictOrder, Rotate: w.options.Rotate})
	switch {
	case w.err != nil:
		return w.err
	case len(w.topics) == 0:
		return newError(ErrInvalid, "the worker has no handlers; add one with Handle")
	case consumer.err != nil:
		return consumer.err
	}
	r := newRunner(consumer, func(topic string) *route { return w.handlers[topic].route }, w.options)
	r.declare = w.declare
	return r.run(ctx)
}

func (w *Worker) declare(ctx context.Context, topic string) error {
	o := w.handlers[topic].options
	if o.Backoff != 0 && o.MaxBackoff == 0 {
		if o.MaxBackoff = defaultMaxBackoff; o.Backoff > o.MaxBackoff {
			o.MaxBackoff = o.Backoff
		}
	}
	settings := api.QueueConfigureRequest{DeliveriesMax: nonZero(int64(o.MaxDeliveries)),
		RetryMs: nonZero(millis(o.Backoff)), RetryMaxMs: nonZero(millis(o.MaxBackoff)),
		RetryJitterMs: nonZero(millis(o.Jitter)), KeepMs: nonZero(millis(o.Keep))}
	if o.DeadTopic != "" {
		settings.DeadTopic = &o.DeadTopic
	}
	if settings != (api.QueueConfigureRequest{}) {
		if err := w.client.Queue(topic).Configure(ctx, settings); err != nil {
			return err
		}
	}
	if o.Schedule == nil {
		return nil
	}
	spec := *o.Schedule
	spec.Topic = topic
	_, err := w.client.Schedule(topic).Set(ctx, spec)
	return err
}
