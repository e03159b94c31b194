package rukun

import (
	"context"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/transport"
)

const topicsMax = 64

// Consumer receives the messages of one or several topics. It is safe for concurrent use.
type Consumer struct {
	client     *Client
	topics     []string
	options    ConsumerOptions
	err        error // Of the arguments of Client.Queues.
	visibility *visibilityCache
	onQueued   func(*transport.Conn) // Optional, for its consumes. See callOptions.
}

// ConsumerOptions modify Client.Queues.
type ConsumerOptions struct {
	// RoundRobin lets the topics take turns. By default, a topic is used only if those before it
	// have no ready message.
	RoundRobin bool
	// Name identifies the consumer in Queue.Job and Queue.Consumers. Default: the client's name.
	Name string
	// Rotate lets the topics take turns with a whole batch each, which costs less than RoundRobin.
	Rotate bool
}

// Queues returns a consumer that serves 1 to 64 topics with one long poll. It sends no request.
func (c *Client) Queues(topics []string, options ...ConsumerOptions) *Consumer {
	consumer := &Consumer{client: c, visibility: &visibilityCache{}}
	consumer.options, consumer.err = only(options)
	seen := map[string]bool{}
	for _, topic := range topics {
		if !seen[topic] {
			seen[topic] = true
			consumer.topics = append(consumer.topics, topic)
		}
	}
	consumer.visibility.isShared = len(seen) > 1
	if len(seen) < 1 || len(seen) > topicsMax {
		consumer.err = newError(ErrOutOfBounds, "topics: got %d; pass 1 to %d", len(seen), topicsMax)
	}
	return consumer
}

// TakeOptions modify Consumer.Take.
type TakeOptions struct {
	// Wait is how long to wait for a message. It can be Forever. Default: do not wait.
	Wait time.Duration
	// Max is the largest number of jobs to return. Default: 1.
	Max int
	// Visibility is the time until an unsettled job is redelivered. Default: the topic's.
	Visibility time.Duration
	// Keepalive extends the visibility timeout of each job in the background, until the job is
	// settled, lost or garbage collected. Without Visibility, it needs permission for queue.info.
	Keepalive bool
}

// Take returns one batch of jobs, which the caller must settle. The batch is empty if no message
// arrived within the wait. If ctx ends, messages that arrive at the same moment are requeued.
// The wait outlasts an outage.
func (c *Consumer) Take(ctx context.Context, options ...TakeOptions) ([]*Job, error) {
	o, err := only(options)
	if err != nil {
		return nil, err
	}
	return c.take(ctx, context.Background(), o)
}

// take derives the context of each job from parent.
func (c *Consumer) take(ctx, parent context.Context, o TakeOptions) (jobs []*Job, err error) {
	if c.err != nil {
		return nil, c.err
	}
	budget := c.client.newWaitBudget(o.Wait)
	if o.Keepalive && o.Visibility == 0 {
		if o.Visibility, err = c.awaitVisibility(ctx, &budget); err != nil {
			return nil, err
		}
	}
	request := c.newRequest(o)
	request.ReportFailures = true
	defer c.client.reportCall(ctx, request.Method(), budget.started, &err)
	for {
		sent := time.Now()
		request.WaitMs = budget.next()
		var response api.QueueConsumeResponse
		k, err := c.client.newCall(ctx, &request, callOptions{onQueued: c.onQueued})
		if err == nil {
			err = k.await(ctx, &response, &budget)
			k.finish()
		}
		if err != nil {
			return nil, err
		}
		for i := range response.Messages {
			job := newJob(c.client, parent, &response.Messages[i], request.Topic)
			c.visibility.noteDelivery(job.Topic)
			if o.Keepalive {
				// The response to a retry can repeat deliveries that are as old as the request.
				c.client.keepalives.start(job, o.Visibility, sent)
			}
			jobs = append(jobs, job)
		}
		if len(jobs) > 0 || budget.isLast {
			return jobs, nil
		}
	}
}

func (c *Consumer) newRequest(o TakeOptions) api.QueueConsumeRequest {
	request := api.QueueConsumeRequest{Consumer: c.options.Name, Max: int64(o.Max),
		VisibilityMs: millis(o.Visibility)}
	if request.Consumer == "" {
		request.Consumer = c.client.config.name
	}
	if request.Max == 0 {
		request.Max = 1
	}
	if len(c.topics) == 1 {
		request.Topic = c.topics[0]
		return request
	}
	request.Topics = c.topics
	if c.options.Rotate {
		request.Order = "rotate"
	} else if c.options.RoundRobin {
		request.Order = "round_robin"
	}
	return request
}

// ConsumeOptions modify Consumer.Consume.
type ConsumeOptions struct {
	// IdleTimeout ends the iteration after this time without a message. Default: never.
	IdleTimeout time.Duration
	// Max is how many jobs to fetch at a time. A fetched job that waits for its turn gets a new
	// visibility timeout then, or is skipped if it was redelivered meanwhile. Default: 1.
	Max int
	// Visibility is the time until an unsettled job is redelivered. By default, each job is kept
	// alive until it is settled, lost or garbage collected.
	Visibility time.Duration
	// Keepalive keeps the jobs alive even if Visibility is set.
	Keepalive bool
}

// Jobs iterates over jobs as they arrive. It is not safe for concurrent use.
//
//	jobs := queue.Consume(ctx)
//	defer jobs.Close()
//	for jobs.Next() {
//		job := jobs.Job()
//		// Process the job, then ack it.
//	}
//	err := jobs.Err()
//
// If the loop continues or ends while the current job is not settled, the job is nacked. If the
// context has ended, the job is released instead. Job.Keep prevents both.
type Jobs struct {
	consumer *Consumer
	ctx      context.Context
	options  ConsumeOptions
	current  *Job
	fetched  []*Job
	received time.Time
	timeout  time.Duration // The visibility timeout of the fetched jobs.
	closed   bool
	isSetUp  bool // See setUp.
	err      error
}

// Consume returns an iterator over jobs, which runs until ctx ends, also through an outage. The
// caller must close it.
func (c *Consumer) Consume(ctx context.Context, options ...ConsumeOptions) *Jobs {
	o, err := only(options)
	if o.IdleTimeout == 0 {
		o.IdleTimeout = Forever
	}
	return &Jobs{consumer: c, ctx: ctx, options: o, err: err}
}

// Next waits for the next job. It returns false after an error or the idle timeout, and then
// closes the iterator.
func (it *Jobs) Next() bool {
	it.leaveCurrent()
	budget := it.consumer.client.newWaitBudget(it.options.IdleTimeout)
	for it.err == nil && !it.closed {
		switch {
		case it.ctx.Err() != nil:
			it.err = contextError(it.ctx)
		case len(it.fetched) == 0:
			it.err = it.refill(&budget)
			it.closed = len(it.fetched) == 0
		default:
			job := it.fetched[0]
			if err := it.refresh(job); isLoss(err) {
				it.fetched = it.fetched[1:]
			} else if isOutage(err) && budget.isWaiting() {
				_ = it.consumer.client.pauseAfter(it.ctx, asError(err)) // The next round notices an early end.
			} else if it.err = err; err == nil {
				it.current, it.fetched = job, it.fetched[1:]
				return true
			}
		}
	}
	it.Close()
	return false
}

// Job returns the job that Next has received.
func (it *Jobs) Job() *Job { return it.current }

// Err returns the error that ended the iteration. It is nil after the idle timeout or Close.
func (it *Jobs) Err() error { return it.err }

// Close ends the iteration and requeues the jobs that were fetched but not returned. It can be
// called more than once.
func (it *Jobs) Close() {
	it.leaveCurrent()
	it.consumer.client.releaseAll(it.ctx, it.fetched)
	it.fetched, it.closed = nil, true
}

// setUp turns the default keepalive on, as far as the token's role allows. If the role cannot extend
// a job, a keepalive must not replace a topic's own visibility timeout, which may be longer.
func (it *Jobs) setUp(budget *waitBudget) error {
	it.isSetUp = true
	if it.options.Keepalive || it.options.Visibility != 0 {
		return nil
	}
	_, err := it.consumer.awaitVisibility(it.ctx, budget)
	if err != nil && codeOf(err) != ErrForbidden {
		return err
	}
	if err != nil || len(it.consumer.topics) > 1 {
		probe := api.QueueExtendRequest{ID: "none", VisibilityMs: 1000} // The ID matches no delivery.
		if codeOf(it.consumer.client.send(it.ctx, &probe, nil, callOptions{})) == ErrForbidden {
			return nil
		}
	}
	if it.options.Keepalive = true; err != nil {
		it.options.Visibility = defaultVisibility
	}
	return nil
}

func (it *Jobs) refill(budget *waitBudget) (err error) {
	if !it.isSetUp {
		if err = it.setUp(budget); err != nil {
			return err
		}
	}
	o := it.options
	if it.timeout = o.Visibility; it.timeout == 0 && o.Max > 1 && !o.Keepalive {
		if it.timeout, err = it.consumer.awaitVisibility(it.ctx, budget); err != nil {
			return err
		}
	}
	it.fetched, err = it.consumer.Take(it.ctx, TakeOptions{Wait: budget.waitLeft(), Max: o.Max,
		Visibility: o.Visibility, Keepalive: o.Keepalive})
	it.received = time.Now()
	return err
}

// refresh restarts the visibility timeout of a job that has waited for its turn.
func (it *Jobs) refresh(job *Job) error {
	if err := job.Err(); err != nil || it.timeout == 0 || time.Since(it.received) < it.timeout/4 {
		return err
	}
	return job.Extend(it.ctx, it.timeout)
}

// leaveCurrent counts an unsettled job as failed. Otherwise, a message that ends every loop would
// never be dead-lettered. If the request fails, the visibility timeout requeues the job.
func (it *Jobs) leaveCurrent() {
	job := it.current
	it.current = nil
	if job == nil || job.kept.Load() || job.settled.Load() {
		return
	}
	if it.ctx.Err() == nil {
		_ = job.nack(it.ctx, api.QueueNackRequest{DelayMs: new(int64),
			Reason: "the consumer's loop continued or ended without settling the job"})
	}
	if it.ctx.Err() != nil && !job.settled.Load() {
		_ = job.Release(it.ctx)
	}
}
