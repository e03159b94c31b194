package rukun

import (
	"context"
	"time"

	"rukun.invalid/rukun/api"
)

// Selection is the messages of one ordering group or tenant. If its name is empty, every method
// fails with ErrInvalid.
type Selection struct {
	queue         *Queue
	tenant, group string
}

// Tenant is one tenant of a topic.
type Tenant struct {
	Selection
}

// Group returns one ordering group of the topic. It sends no request.
func (q *Queue) Group(name string) *Selection { return &Selection{queue: q, group: name} }

// Tenant returns one tenant of the topic. It sends no request, and the tenant need not have messages.
func (q *Queue) Tenant(name string) *Tenant { return &Tenant{Selection{queue: q, tenant: name}} }

// check keeps a request without a selector from applying to the whole topic.
func (s *Selection) check() error {
	if s.tenant == "" && s.group == "" {
		return newError(ErrInvalid, "the name of a tenant or group must not be empty")
	}
	if s.tenant == NoTenant {
		return newError(ErrInvalid, "NoTenant supports only StatusByKey and CancelByKey")
	}
	return nil
}

func (s *Selection) call(ctx context.Context, request api.Request, response any) error {
	if err := s.check(); err != nil {
		return err
	}
	return s.queue.client.Call(ctx, request, response)
}

// checkPause rejects a duration of 0, with which the pause would have no end.
func checkPause(duration time.Duration) error {
	if duration <= 0 {
		return newError(ErrOutOfBounds, "duration: got %v; pass a positive one, or use Pause", duration)
	}
	return checkPeriods(period{"duration", duration})
}

// Pause stops their delivery until Resume. Running jobs finish, and the others wait in order
// without using an attempt.
func (s *Selection) Pause(ctx context.Context) error { return s.pause(ctx, 0) }

// PauseFor is a Pause that ends by itself. It never shortens an earlier pause.
func (s *Selection) PauseFor(ctx context.Context, duration time.Duration) error {
	if err := checkPause(duration); err != nil {
		return err
	}
	return s.pause(ctx, millis(duration))
}

func (s *Selection) pause(ctx context.Context, forMs int64) error {
	return s.call(ctx, &api.QueuePauseRequest{Topic: s.queue.topic, Tenant: s.tenant, Group: s.group, ForMs: forMs}, nil)
}

// Resume ends this pause, and no other.
func (s *Selection) Resume(ctx context.Context) error {
	return s.call(ctx, &api.QueueResumeRequest{Topic: s.queue.topic, Tenant: s.tenant, Group: s.group}, nil)
}

// Peek is like Queue.Peek.
func (s *Selection) Peek(ctx context.Context, options ...PeekOptions) ([]api.QueuePeekMessage, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	return s.queue.peek(ctx, api.QueuePeekRequest{Tenant: s.tenant, Group: s.group}, options)
}

// SelectionRedriveOptions modify Selection.Redrive.
type SelectionRedriveOptions struct {
	// To is the destination. By default, each dead letter returns to the topic that it came from.
	To string
}

// Redrive requeues the dead letters that exist now, and fails with ErrBusy if the destination is
// full. It returns how many it has moved, even with an error.
func (s *Selection) Redrive(ctx context.Context, options ...SelectionRedriveOptions) (int64, error) {
	o, err := only(options)
	if err != nil {
		return 0, err
	}
	return changeAll(func(after string) (int64, string, error) {
		var page api.QueueRedriveResponse
		err := s.call(ctx, &api.QueueRedriveRequest{Topic: s.queue.topic, Tenant: s.tenant, Group: s.group,
			To: o.To, After: after}, &page)
		return page.Count, page.After, err
	})
}

// RemoveOptions narrow Selection.Remove.
type RemoveOptions struct {
	// Dead selects the dead-letter queue.
	Dead bool
	// State is "ready", "delayed" or "in_flight". Default: any.
	State string
	// Finished deletes the records and results of a tenant's ended jobs instead.
	Finished bool
}

// Remove deletes the messages that exist now, as Queue.Cancel does. It returns how many it has
// deleted, even with an error.
func (s *Selection) Remove(ctx context.Context, options ...RemoveOptions) (int64, error) {
	o, err := only(options)
	if err != nil {
		return 0, err
	}
	return changeAll(func(after string) (int64, string, error) {
		var page api.QueueRemoveResponse
		err := s.call(ctx, &api.QueueRemoveRequest{Topic: s.queue.topic, Tenant: s.tenant, Group: s.group,
			State: o.State, Dead: o.Dead, Finished: o.Finished, After: after}, &page)
		return page.Count, page.After, err
	})
}

// changeAll repeats a redrive or a removal to the end, and adds up its counts.
func changeAll(page func(after string) (int64, string, error)) (total int64, _ error) {
	for after := ""; ; {
		count, next, err := page(after)
		if err != nil && total > 0 {
			return total, withUnknownOutcome(err)
		}
		total += count
		if after = next; err != nil || after == "" {
			return total, err
		}
	}
}

// StatusByKey is Queue.StatusByKey for a key of this tenant, which may be NoTenant.
func (t *Tenant) StatusByKey(ctx context.Context, key string) (api.QueueJobResponse, error) {
	if t.tenant == "" {
		return api.QueueJobResponse{}, t.check()
	}
	return t.queue.statusByKey(ctx, key, api.Ptr(tenantOf(t.tenant, "")))
}

// CancelByKey is Queue.CancelByKey for a key of this tenant, which may be NoTenant.
func (t *Tenant) CancelByKey(ctx context.Context, key string) (bool, error) {
	if t.tenant == "" {
		return false, t.check()
	}
	return t.queue.cancelByKey(ctx, key, api.Ptr(tenantOf(t.tenant, "")))
}

// Plan has the limits of one tenant. For a limit that is 0, the topic's default for tenants applies.
type Plan struct {
	// InFlightMax limits the tenant's messages in flight.
	InFlightMax int64
	// RateMax limits its deliveries per RatePeriod.
	RateMax int64
	// RatePeriod is a second (default) to a day.
	RatePeriod time.Duration
}

// SetPlan replaces the tenant's whole plan, which needs at least one limit.
func (t *Tenant) SetPlan(ctx context.Context, plan Plan) error {
	if plan.InFlightMax == 0 && plan.RateMax == 0 {
		return newError(ErrInvalid, "a plan needs InFlightMax or RateMax; to remove it, use RemovePlan")
	}
	if plan.RatePeriod != 0 && plan.RatePeriod < time.Second {
		return newError(ErrOutOfBounds, "RatePeriod: %v is below 1s", plan.RatePeriod)
	}
	return t.call(ctx, &api.QueuePlanRequest{Topic: t.queue.topic, Tenant: t.tenant,
		InFlightMax: plan.InFlightMax, RateMax: plan.RateMax, RatePeriodMs: millis(plan.RatePeriod)}, nil)
}

// RemovePlan makes the topic's defaults for tenants apply again.
func (t *Tenant) RemovePlan(ctx context.Context) error {
	return t.call(ctx, &api.QueuePlanRequest{Topic: t.queue.topic, Tenant: t.tenant}, nil)
}

// Counts returns the tenant's numbers of messages, which are 0 if it has none.
func (t *Tenant) Counts(ctx context.Context) (api.Tenant, error) {
	var response api.QueueTenantsResponse
	err := t.call(ctx, &api.QueueTenantsRequest{Topic: t.queue.topic, Tenant: t.tenant}, &response)
	if err != nil || len(response.Tenants) == 0 {
		return api.Tenant{Tenant: t.tenant}, err
	}
	return response.Tenants[0], nil
}

// Controls returns the paused groups of the topic, and then its tenants with a plan or a pause.
func (q *Queue) Controls(ctx context.Context) ([]api.QueueControlsControl, error) {
	return listAll(func(after string) ([]api.QueueControlsControl, string, error) {
		page, err := fetch[api.QueueControlsResponse](ctx, q.client,
			&api.QueueControlsRequest{Topic: q.topic, Limit: batchMax, After: after})
		return page.Controls, page.After, err
	})
}

// BlockedGroups returns the ordering groups whose first message is in flight, paused or delayed,
// oldest first.
func (q *Queue) BlockedGroups(ctx context.Context) ([]api.QueueGroupsGroup, error) {
	return listAll(func(after string) ([]api.QueueGroupsGroup, string, error) {
		page, err := fetch[api.QueueGroupsResponse](ctx, q.client,
			&api.QueueGroupsRequest{Topic: q.topic, Limit: batchMax, After: after})
		return page.Groups, page.After, err
	})
}
