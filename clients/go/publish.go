package rukun

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"rukun.invalid/rukun/api"
)

// chunkBytes limits the data in one request of PublishAll.
const chunkBytes = 512 << 10

// UniqueScope says how long the key in PublishOptions.Unique stays reserved.
type UniqueScope string

const (
	// UntilAcked reserves the key until the message is acked, removed or dead-lettered.
	UntilAcked UniqueScope = "acked"
	// UntilDelivered reserves the key until the first delivery.
	UntilDelivered UniqueScope = "queued"
	// UntilWindowEnds reserves the key for the topic's deduplication window.
	UntilWindowEnds UniqueScope = "window"
)

// NoTenant keeps a follow-up, a Submit or a next step from inheriting a tenant. With Queue.Tenant, it
// selects the keys of the messages that have none. No name is equal to it.
const NoTenant = "\xff"

// tenantOf returns the tenant in a request, given an option and its default.
func tenantOf(own, inherited string) string {
	switch own {
	case "":
		return inherited
	case NoTenant:
		return ""
	}
	return own
}

// PublishOptions are the optional properties of a message.
type PublishOptions struct {
	// ID deduplicates. Within the topic's deduplication window, another publish with this ID
	// stores nothing and returns the ID of the first message.
	ID string
	// Unique is a key of which the topic holds one message at a time. A duplicate stores nothing
	// and returns the ID of the existing message.
	Unique string
	// UniqueScope defaults to UntilAcked.
	UniqueScope UniqueScope
	// Replace debounces: a job with the key Unique that was never delivered takes this data and these
	// options. Otherwise this message is a new job, which waits while the earlier one is in flight or
	// waits for a job set, and else removes it.
	Replace bool
	// DelayMax is, with Replace, the longest delay after the first undelivered publish.
	DelayMax time.Duration
	// Group names messages that are delivered one at a time, in order.
	Group string
	// Priority is 0 to 9. The highest is delivered first.
	Priority int
	// Tenant names messages that take turns with those of other tenants, within a priority. ID and
	// Unique are separate for each tenant. A follow-up's default is the tenant of its job.
	Tenant string
	// Delay postpones the delivery. It cannot be combined with DeliverAt.
	Delay time.Duration
	// DeliverAt is the earliest time of delivery.
	DeliverAt time.Time
	// TTL discards the message after this time. Default: the topic's TTL.
	TTL time.Duration
	// Headers are delivered with the message.
	Headers map[string]string
	// Fence is the fencing token of a lock. The publish fails with ErrStaleFence if the topic has
	// seen a higher one under the same FenceName.
	Fence     int64
	FenceName string
	// JobSet names an open job set of the topic, which the message joins.
	JobSet string
}

// Message is a message with its own options, for Queue.PublishMessages and AckOptions.
type Message struct {
	// Topic is the destination. Queue.PublishMessages does not need it.
	Topic   string
	Data    any
	Options PublishOptions
}

// WithHeaderInjector calls inject for each message that the client publishes. The headers that it
// adds, such as a trace context, travel with the message. PublishOptions.Headers take precedence.
func WithHeaderInjector(inject func(ctx context.Context, headers map[string]string)) Option {
	return func(c *config) { c.injectHeaders = inject }
}

// Publish stores a message durably and returns its ID. data is a []byte, or any value that
// encoding/json accepts.
//
// If the outcome of an error is unknown, publishing again is safe only with PublishOptions.ID.
func (q *Queue) Publish(ctx context.Context, data any, options ...PublishOptions) (string, error) {
	published, err := q.publish(ctx, data, options, false)
	return published.ID, err
}

// Published is the result of Queue.PublishDetailed.
type Published struct {
	// ID is that of the new message, or of the earlier one if Duplicate is set.
	ID string
	// Duplicate means that nothing was stored, because of PublishOptions.ID or Unique.
	Duplicate bool
	// Replaced means that PublishOptions.Replace has changed or removed a waiting job.
	Replaced bool
}

// PublishDetailed is Publish, and also reports whether the message was a duplicate. It fails until
// all nodes support that.
func (q *Queue) PublishDetailed(ctx context.Context, data any, options ...PublishOptions) (Published, error) {
	return q.publish(ctx, data, options, true)
}

func (q *Queue) publish(ctx context.Context, data any, options []PublishOptions, isDetailed bool) (Published, error) {
	o, err := only(options)
	if err != nil {
		return Published{}, err
	}
	m, err := q.client.newMessage(ctx, "data", data, o)
	if err != nil {
		return Published{}, err
	}
	var response api.QueuePublishResponse
	err = q.client.Call(ctx, &api.QueuePublishRequest{
		Topic: q.topic, Data: m.Data, PublishID: m.PublishID, Unique: m.Unique, DelayMs: m.DelayMs,
		DeliverAt: m.DeliverAt, Priority: m.Priority, Group: m.Group, TTLMs: m.TTLMs,
		Headers: m.Headers, Tenant: m.Tenant, Fence: o.Fence, FenceName: o.FenceName,
		ReportDuplicates: isDetailed, Jobset: o.JobSet,
	}, &response)
	return Published{response.ID, response.Duplicate, response.Replaced}, err
}

// PublishMany stores 1 to 1,000 messages in order, all or none, and returns their IDs. The options
// apply to each message, and PublishOptions.ID deduplicates the whole batch.
func (q *Queue) PublishMany(ctx context.Context, data []any, options ...PublishOptions) ([]string, error) {
	o, err := only(options)
	if err != nil {
		return nil, err
	}
	if o.Unique != "" {
		return nil, newError(ErrInvalid, "the unique key %q would drop all messages but the first; "+
			"use PublishMessages to give each its own", o.Unique)
	}
	if err := checkBatch(len(data)); err != nil {
		return nil, err
	}
	messages := make([]Message, len(data))
	for i := range data {
		messages[i] = Message{Data: data[i], Options: o}
		if i > 0 && o.ID != "" {
			// Every SDK derives these IDs in the same way, so any of them can repeat the batch.
			messages[i].Options.ID = o.ID + "\x1f" + strconv.Itoa(i)
		}
	}
	return q.PublishMessages(ctx, messages)
}

// PublishMessages is PublishMany with separate options for each message. A fencing token or a job
// set covers the whole batch, so all messages must have the same one.
func (q *Queue) PublishMessages(ctx context.Context, messages []Message) ([]string, error) {
	if err := checkBatch(len(messages)); err != nil {
		return nil, err
	}
	request, err := q.batchRequest(ctx, messages)
	if err != nil {
		return nil, err
	}
	response, err := fetch[api.QueuePublishResponse](ctx, q.client, request)
	return response.IDs, err
}

// PublishAll is PublishMessages for any number of messages. It sends several requests, so it is not
// atomic. With an error, it returns the IDs of the first messages, which are stored. Give each
// message a PublishOptions.ID to repeat the call safely.
func (q *Queue) PublishAll(ctx context.Context, messages []Message) (ids []string, _ error) {
	if len(messages) == 0 {
		return nil, nil
	}
	all, err := q.batchRequest(ctx, messages)
	if err != nil {
		return nil, err
	}
	for left := all.Messages; len(left) > 0; {
		request := *all
		request.Messages = left[:chunkCount(left)]
		response, err := fetch[api.QueuePublishResponse](ctx, q.client, &request)
		if err != nil && len(ids) > 0 {
			err = withUnknownOutcome(err)
		}
		if err != nil {
			return ids, err
		}
		ids, left = append(ids, response.IDs...), left[len(request.Messages):]
	}
	return ids, nil
}

// chunkCount returns how many of the messages share the next request of PublishAll.
func chunkCount(messages []api.Message) int {
	size := 0
	for i, message := range messages {
		size += len(message.Data.(Value).RawMsgpack())
		for name, value := range message.Headers {
			size += len(name) + len(value)
		}
		if i == batchMax || i > 0 && size > chunkBytes {
			return i
		}
	}
	return len(messages)
}

func (q *Queue) batchRequest(ctx context.Context, messages []Message) (*api.QueuePublishRequest, error) {
	first := messages[0].Options
	request := api.QueuePublishRequest{Topic: q.topic, Fence: first.Fence, FenceName: first.FenceName, Jobset: first.JobSet}
	for i, message := range messages {
		name := fmt.Sprintf("messages[%d]", i)
		if message.Topic != "" && message.Topic != q.topic {
			return nil, newError(ErrInvalid, "%s: topic %q differs from the queue's topic %q; "+
				"publish it separately", name, message.Topic, q.topic)
		}
		if o := message.Options; o.Fence != first.Fence || o.FenceName != first.FenceName || o.JobSet != first.JobSet {
			return nil, newError(ErrInvalid, "%s: all messages of a batch need the same Fence, "+
				"FenceName and JobSet", name)
		}
		m, err := q.client.newMessage(ctx, name, message.Data, message.Options)
		if err != nil {
			return nil, err
		}
		request.Messages = append(request.Messages, m)
	}
	return &request, nil
}

func checkBatch(count int) error {
	if count < 1 || count > batchMax {
		return newError(ErrOutOfBounds, "messages: got %d; pass 1 to %d, or use PublishAll", count, batchMax)
	}
	return nil
}

func (o PublishOptions) checkReplace() error {
	switch {
	case o.Replace && o.Unique == "":
		return newError(ErrInvalid, "Replace requires a key in Unique")
	case o.DelayMax != 0 && !o.Replace:
		return newError(ErrInvalid, "DelayMax requires Replace")
	case o.DelayMax < 0:
		return newError(ErrOutOfBounds, "DelayMax: %v is negative", o.DelayMax)
	}
	return nil
}

func (c *Client) newMessage(ctx context.Context, name string, data any, o PublishOptions) (api.Message, error) {
	value, err := encodeValue(name, data)
	if err == nil {
		err = checkPeriods(period{"TTL", o.TTL}, period{"DelayMax", o.DelayMax})
	}
	if err == nil {
		err = o.checkReplace()
	}
	if err != nil {
		return api.Message{}, err
	}
	m := api.Message{
		Data: value, PublishID: o.ID, DelayMs: millis(o.Delay), Priority: int64(o.Priority),
		Group: o.Group, TTLMs: nonZero(millis(o.TTL)), Headers: o.Headers, Tenant: tenantOf(o.Tenant, ""),
	}
	if o.Unique != "" {
		m.Unique = &api.Unique{Key: o.Unique, Scope: string(o.UniqueScope), Replace: o.Replace,
			DelayMaxMs: millis(o.DelayMax)}
		if o.UniqueScope == "" {
			m.Unique.Scope = string(UntilAcked)
		}
	}
	if !o.DeliverAt.IsZero() {
		m.DeliverAt = o.DeliverAt.Add(time.Millisecond - 1).UnixMilli()
	}
	if inject := c.config.injectHeaders; inject != nil {
		m.Headers = map[string]string{}
		inject(ctx, m.Headers)
		for name, value := range o.Headers {
			m.Headers[name] = value
		}
	}
	return m, nil
}

func (c *Client) newFollowUps(ctx context.Context, messages []Message, tenant string) ([]api.FollowUp, error) {
	var followUps []api.FollowUp
	for i, message := range messages {
		name := fmt.Sprintf("Publish[%d]", i)
		if message.Options.Fence != 0 {
			return nil, newError(ErrInvalid, "%s: a follow-up message cannot have a Fence; remove it", name)
		}
		m, err := c.newMessage(ctx, name, message.Data, message.Options)
		if err != nil {
			return nil, err
		}
		followUps = append(followUps, api.FollowUp{
			Topic: message.Topic, Data: m.Data, PublishID: m.PublishID, Unique: m.Unique,
			DelayMs: m.DelayMs, DeliverAt: m.DeliverAt, Priority: m.Priority, Group: m.Group,
			TTLMs: m.TTLMs, Headers: m.Headers, Tenant: tenantOf(message.Options.Tenant, tenant),
			Jobset: message.Options.JobSet,
		})
	}
	return followUps, nil
}
