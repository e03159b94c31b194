package rukun

import (
	"context"
	"time"

	"rukun.invalid/rukun/api"
)

// JobSet is a set of jobs in one topic, with next steps that follow their end. It is safe for
// concurrent use.
type JobSet struct {
	client      *Client
	topic, name string
}

// JobSet returns the topic's job set of that name. It sends no request.
func (q *Queue) JobSet(name string) *JobSet { return &JobSet{q.client, q.topic, name} }

// JobSets returns the topic's sets whose names start with prefix.
func (q *Queue) JobSets(ctx context.Context, prefix string) ([]api.JobsetSummary, error) {
	return q.JobSetsInState(ctx, prefix, "")
}

// JobSetsInState is JobSets for the sets in one state. "failed" means complete with dead jobs.
func (q *Queue) JobSetsInState(ctx context.Context, prefix, state string) ([]api.JobsetSummary, error) {
	return listAll(func(after string) ([]api.JobsetSummary, string, error) {
		page, err := fetch[api.JobsetListResponse](ctx, q.client,
			&api.JobsetListRequest{Topic: q.topic, Prefix: prefix, State: state, Limit: batchMax, After: after})
		return page.Jobsets, page.After, err
	})
}

// JobSets returns the sets of all topics that start with prefix.
func (c *Client) JobSets(ctx context.Context, prefix string) ([]api.JobsetSummary, error) {
	return c.Queue("").JobSets(ctx, prefix)
}

// JobSetsInState is JobSets for the sets in one state. "failed" means complete with dead jobs.
func (c *Client) JobSetsInState(ctx context.Context, prefix, state string) ([]api.JobsetSummary, error) {
	return c.Queue("").JobSetsInState(ctx, prefix, state)
}

// JobSetInfo is the state and progress of a set. Only Open and Submit report Created.
type JobSetInfo api.JobsetOpenResponse

// HasEnded reports whether the set is complete, cancelled or expired.
func (i JobSetInfo) HasEnded() bool { return i.EndedAt != 0 }

// JobSetOptions modify JobSet.Open and JobSet.Submit.
type JobSetOptions struct {
	// OnComplete is published once, when the set is sealed and no job is pending.
	OnComplete *Message
	// OnSuccess is published once, when the set is sealed and every job is done.
	OnSuccess *Message
	// TTL is how long an unsealed set lasts after its last addition. Default: 7 days.
	TTL time.Duration
	// Keep is how long the set and its results last after its end. Default: 7 days.
	Keep time.Duration

	// Jobs applies to each job of Submit. It cannot have an ID, Unique, Fence or JobSet. Its Tenant is
	// also that of the set, in Open too, and the default of the next steps. A Submit whose name contains
	// the calling job's MessageID inherits that job's tenant.
	Jobs PublishOptions
	// SkipVerify makes a repeated Submit compare neither the jobs nor the next steps. Without keys, it
	// skips as many items as the set has jobs, so the list must not change.
	SkipVerify bool
	// Key identifies an item of Submit, for example by its row ID. A repeat can then have other items,
	// in any order. Items with the same key are one job.
	Key func(job any) string
	// KeyByData uses an item's data and its occurrence as its key.
	KeyByData bool
	// OnAbort is published once, if the set is cancelled or expires.
	OnAbort *Message
}

// isForeign reports whether the set belongs to another tenant than that of these options.
func (o JobSetOptions) isForeign(info JobSetInfo) bool {
	tenant := tenantOf(o.Jobs.Tenant, "")
	return tenant != "" && info.Tenant != "" && info.Tenant != tenant
}

// Open creates the set, or returns the existing one. It fails with ErrExists if the set has other
// next steps or another tenant. Add jobs with PublishOptions.JobSet.
func (s *JobSet) Open(ctx context.Context, options ...JobSetOptions) (JobSetInfo, error) {
	o, err := only(options)
	if err != nil {
		return JobSetInfo{}, err
	}
	return s.open(ctx, o, false)
}

func (s *JobSet) open(ctx context.Context, o JobSetOptions, useReserve bool) (JobSetInfo, error) {
	tenant := tenantOf(o.Jobs.Tenant, "")
	request := api.JobsetOpenRequest{Topic: s.topic, Name: s.name, TTLMs: millis(o.TTL), KeepMs: millis(o.Keep),
		Tenant: tenant, UseReserve: useReserve}
	var err error
	request.OnComplete, err = s.client.newNextStep(ctx, "OnComplete", o.OnComplete, tenant)
	if err == nil {
		request.OnSuccess, err = s.client.newNextStep(ctx, "OnSuccess", o.OnSuccess, tenant)
	}
	if err == nil {
		request.OnAbort, err = s.client.newNextStep(ctx, "OnAbort", o.OnAbort, tenant)
	}
	if err != nil {
		return JobSetInfo{}, err
	}
	return fetch[JobSetInfo](ctx, s.client, &request)
}

func (c *Client) newNextStep(ctx context.Context, name string, step *Message, tenant string) (*api.NextStep, error) {
	if step == nil {
		return nil, nil
	}
	if step.Options.Fence != 0 || step.Options.JobSet != "" {
		return nil, newError(ErrInvalid, "%s: a next step cannot have a Fence or JobSet; remove it", name)
	}
	m, err := c.newMessage(ctx, name, step.Data, step.Options)
	// The cluster compares the steps of a repeat, and ignores only these injected headers.
	for key := range m.Headers {
		if _, isOwn := step.Options.Headers[key]; !isOwn && key != "traceparent" && key != "tracestate" && key != "baggage" {
			delete(m.Headers, key)
		}
	}
	return &api.NextStep{
		Topic: step.Topic, Data: m.Data, PublishID: m.PublishID, Unique: m.Unique,
		DelayMs: m.DelayMs, DeliverAt: m.DeliverAt, Priority: m.Priority, Group: m.Group,
		TTLMs: m.TTLMs, Headers: m.Headers, Tenant: tenantOf(step.Options.Tenant, tenant),
	}, err
}

// Seal ends the adding. Only the follow-ups of a member can still join.
func (s *JobSet) Seal(ctx context.Context) (JobSetInfo, error) {
	return fetch[JobSetInfo](ctx, s.client, &api.JobsetSealRequest{Topic: s.topic, Name: s.name})
}

// JobSetCancelOptions modify JobSet.Cancel.
type JobSetCancelOptions struct {
	// Keep deletes the set and its results after this time, even if it had already ended.
	Keep time.Duration
}

// Cancel removes the pending jobs. Of the next steps, only OnAbort is published afterwards.
func (s *JobSet) Cancel(ctx context.Context, options ...JobSetCancelOptions) (JobSetInfo, error) {
	o, err := only(options)
	if err != nil {
		return JobSetInfo{}, err
	}
	return fetch[JobSetInfo](ctx, s.client, &api.JobsetCancelRequest{Topic: s.topic, Name: s.name, KeepMs: millis(o.Keep)})
}

// Info returns the state and progress. An unknown set is ErrNotFound.
func (s *JobSet) Info(ctx context.Context) (JobSetInfo, error) {
	return fetch[JobSetInfo](ctx, s.client, &api.JobsetInfoRequest{Topic: s.topic, Name: s.name})
}

// Wait returns when the set has ended, or after the timeout, which can be Forever. See
// JobSetInfo.HasEnded. The wait outlasts an outage.
func (s *JobSet) Wait(ctx context.Context, timeout time.Duration) (JobSetInfo, error) {
	key := jobSetKey(s.topic, s.name)
	awaitedJobs.add(key, 1)
	defer awaitedJobs.add(key, -1)
	return awaitEnd(ctx, s.client, timeout, JobSetInfo.HasEnded, func(waitMs int64) api.Request {
		return &api.JobsetInfoRequest{Topic: s.topic, Name: s.name, WaitMs: waitMs}
	})
}

// jobSetKey stands for all members of a set in awaitedJobs.
func jobSetKey(topic, name string) string { return topic + "\x00" + name }

// Results calls visit for each job that has ended, in the order in which they were added, until it
// returns an error. state is "done", "dead", "removed", or "" for all. "pending" visits the other
// jobs instead. The Index of a job that Submit has not added is -1. If the set is Shrunk, Results
// fails with ErrGone.
func (s *JobSet) Results(ctx context.Context, state string, visit func(api.JobsetResult) error) error {
	return s.pages(ctx, state, func(page []api.JobsetResult) error {
		for _, result := range page {
			if err := visit(result); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *JobSet) pages(ctx context.Context, state string, visit func([]api.JobsetResult) error) error {
	request := api.JobsetResultsRequest{Topic: s.topic, Name: s.name, State: state, Limit: batchMax}
	for {
		page, err := fetch[api.JobsetResultsResponse](ctx, s.client, &request)
		if err == nil {
			err = visit(page.Results)
		}
		if request.After = page.After; err != nil || page.After == "" {
			return err
		}
	}
}

// Redrive requeues the dead jobs. It returns how many it has moved, even with an error.
func (s *JobSet) Redrive(ctx context.Context) (moved int64, err error) {
	info, err := s.client.Queue(s.topic).Info(ctx)
	if err != nil && codeOf(err) != ErrForbidden {
		return 0, err
	}
	err = s.pages(ctx, "dead", func(page []api.JobsetResult) error {
		var ids []string
		for _, result := range page {
			ids = append(ids, result.ID)
		}
		wanted := moved + int64(len(ids))
		// Jobs that died before a DeadTopic was set are in the topic's own dead-letter queue.
		for _, topic := range []string{info.DeadTopic, s.topic} {
			for more := topic != ""; more && moved < wanted; {
				response, err := fetch[api.QueueRedriveResponse](ctx, s.client, &api.QueueRedriveRequest{Topic: topic, IDs: ids})
				if err != nil && codeOf(err) != ErrNotFound {
					return err
				}
				moved, more = moved+response.Count, response.More
			}
		}
		return nil
	})
	if moved > 0 {
		err = withUnknownOutcome(err)
	}
	return moved, err
}
