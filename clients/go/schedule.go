package rukun

import (
	"context"
	"time"

	"rukun.invalid/rukun/api"
)

// Schedule is a named message that the cluster publishes periodically.
type Schedule struct {
	client *Client
	name   string
}

// Schedule returns the schedule with this name. It sends no request.
func (c *Client) Schedule(name string) *Schedule { return &Schedule{c, name} }

// Schedules returns the schedules whose names start with prefix.
func (c *Client) Schedules(ctx context.Context, prefix string) ([]api.Schedule, error) {
	return listAll(func(after string) ([]api.Schedule, string, error) {
		page, err := fetch[api.ScheduleListResponse](ctx, c,
			&api.ScheduleListRequest{Prefix: prefix, Limit: batchMax, After: after})
		return page.Schedules, page.After, err
	})
}

// ScheduleSpec defines a schedule. It needs a Topic, and either Cron or Every.
type ScheduleSpec struct {
	// Topic receives the messages.
	Topic string
	// Data is the message body.
	Data any
	// Cron has five fields, six with the second first, or is a shortcut such as "@daily".
	Cron string
	// Timezone is the IANA time zone of Cron, such as "Europe/Berlin". Default: UTC.
	Timezone string
	// Every is the interval between firings.
	Every time.Duration
	// Missed says what to publish for firings during an outage: "once" (default), "skip" or "all".
	Missed string
	// SkipOverlap omits a firing while the previous message is not acked.
	SkipOverlap bool

	// These fields are as in PublishOptions.
	Headers  map[string]string
	Priority int
	Group    string
	Tenant   string
	TTL      time.Duration
}

// Name returns the name of the schedule.
func (s *Schedule) Name() string { return s.name }

// Set creates or replaces the schedule. It returns the next firing time, which is zero if the
// schedule is paused.
func (s *Schedule) Set(ctx context.Context, spec ScheduleSpec) (time.Time, error) {
	if (spec.Cron == "") == (spec.Every == 0) {
		return time.Time{}, newError(ErrInvalid, "schedule %q: set exactly one of Cron and Every", s.name)
	}
	data, err := encodeValue("Data", spec.Data)
	if err == nil {
		err = checkPeriods(period{"Every", spec.Every}, period{"TTL", spec.TTL})
	}
	if err != nil {
		return time.Time{}, err
	}
	request := api.ScheduleSetRequest{
		Name: s.name, Topic: spec.Topic, Data: data, Cron: spec.Cron, Timezone: spec.Timezone,
		EveryMs: millis(spec.Every), Missed: spec.Missed, Headers: spec.Headers,
		Priority: nonZero(int64(spec.Priority)), Group: spec.Group, Tenant: tenantOf(spec.Tenant, ""),
		TTLMs: nonZero(millis(spec.TTL)),
	}
	if spec.SkipOverlap {
		request.Overlap = "skip"
	}
	response, err := fetch[api.ScheduleSetResponse](ctx, s.client, &request)
	if response.NextAt == 0 {
		return time.Time{}, err
	}
	return time.UnixMilli(response.NextAt), nil
}

// Info returns the definition and state of the schedule, or ErrNotFound.
func (s *Schedule) Info(ctx context.Context) (api.Schedule, error) {
	// A name sorts before all other names that start with it.
	page, err := fetch[api.ScheduleListResponse](ctx, s.client,
		&api.ScheduleListRequest{Prefix: s.name, Limit: 1})
	if err != nil {
		return api.Schedule{}, err
	}
	if len(page.Schedules) == 0 || page.Schedules[0].Name != s.name {
		return api.Schedule{}, newError(ErrNotFound, "schedule %q does not exist", s.name)
	}
	return page.Schedules[0], nil
}

// Pause stops the firings.
func (s *Schedule) Pause(ctx context.Context) error {
	return s.client.Call(ctx, &api.SchedulePauseRequest{Name: s.name}, nil)
}

// Resume undoes Pause.
func (s *Schedule) Resume(ctx context.Context) error {
	return s.client.Call(ctx, &api.ScheduleResumeRequest{Name: s.name}, nil)
}

// Run publishes the message now, in addition to the scheduled firings, and returns its ID. After
// an unknown outcome, running it again can publish a second message.
func (s *Schedule) Run(ctx context.Context) (string, error) {
	response, err := fetch[api.ScheduleRunResponse](ctx, s.client, &api.ScheduleRunRequest{Name: s.name})
	return response.ID, err
}

// Delete removes the schedule and reports whether it existed.
func (s *Schedule) Delete(ctx context.Context) (bool, error) {
	response, err := fetch[api.ScheduleDeleteResponse](ctx, s.client,
		&api.ScheduleDeleteRequest{Name: s.name})
	return response.Deleted, err
}
