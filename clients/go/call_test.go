package rukun_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun"
	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/slot"
)

var put = api.CachePutRequest{Key: "k", Value: 1}

func startCall(ctx context.Context, client *rukun.Client, request api.Request) <-chan error {
	return inBackground(func() error { return client.Call(ctx, request, nil) })
}

func outcomeOf(t *testing.T, err error) (rukun.Code, rukun.Outcome) {
	t.Helper()
	var failure *rukun.Error
	if !errors.As(err, &failure) {
		t.Fatalf("got %v, want a *rukun.Error", err)
	}
	equal(t, errors.Is(err, rukun.ErrUnknownOutcome), failure.Outcome == rukun.OutcomeUnknown)
	return failure.Code, failure.Outcome
}

func wantOutcome(t *testing.T, err error, code rukun.Code, outcome rukun.Outcome) {
	t.Helper()
	if gotCode, gotOutcome := outcomeOf(t, err); gotCode != code || gotOutcome != outcome {
		t.Fatalf("got %v with the outcome %s, want %s with %s", err, gotOutcome, string(code), outcome)
	}
}

func TestAWriteKeepsItsRequestIDThroughFailovers(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 3)
	done := startCall(testContext(t), f.connect(), put)
	first := f.expect("cache.put")
	equal(t, first.fields["forward"], any(false))
	f.leader.Store(1)
	first.send(1, first.id, fields{"code": "not_leader", "outcome": "not_done", "leader": f.nodes[1]}, nil)
	second := f.expect("cache.put")
	f.frozen.Store(1)
	f.elect(2)
	third := f.expect("cache.put")
	third.respond(fields{})
	must(t, receive(t, done))
	for node, attempt := range []*fakeRequest{first, second, third} {
		equal(t, attempt.node, node)
		equal(t, attempt.number("seq"), 1)
		equal(t, attempt.fields["client"], first.fields["client"])
	}
}

func TestAnUnreachableLeaderIsReachedThroughAnotherNode(t *testing.T) {
	t.Parallel()
	silent, foreign := newFakeCluster(t, 2), newFakeCluster(t, 2)
	silent.frozen.Store(1)
	foreign.foreign.Store(1)
	for _, f := range []*fakeCluster{silent, foreign} {
		f.elect(1)
		done := startCall(testContext(t), f.connect(), put)
		request := f.expect("cache.put")
		equal(t, request.node, 0)
		equal(t, request.fields["forward"], nil)
		request.respond(fields{})
		must(t, receive(t, done))
	}
}

func TestOutcomeAfterALostResponse(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		request api.Request
		code    rukun.Code
		want    rukun.Outcome
	}{
		{put, rukun.ErrForbidden, rukun.OutcomeUnknown},
		{put, rukun.ErrVersionMismatch, rukun.OutcomeNotDone},
		{api.CacheGetRequest{Key: "k"}, rukun.ErrForbidden, rukun.OutcomeNotDone},
	} {
		f := newFakeCluster(t, 1)
		done := startCall(testContext(t), f.connect(), test.request)
		f.expect(test.request.Method()).socket.Close()
		f.expect(test.request.Method()).reject(test.code)
		wantOutcome(t, receive(t, done), test.code, test.want)
	}
}

func TestErrorsMatchTheContextThatEndedTheCall(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.connect()
	ctx, cancel := context.WithCancel(testContext(t))
	done := startCall(ctx, client, put)
	f.expect("cache.put")
	cancel()
	err := receive(t, done)
	wantError(t, err, context.Canceled)
	wantOutcome(t, err, rukun.ErrCancelled, rukun.OutcomeUnknown)
	wantOutcome(t, client.Call(ctx, put, nil), rukun.ErrCancelled, rukun.OutcomeNotDone)

	ctx, cancel = context.WithTimeout(testContext(t), 20*time.Millisecond)
	defer cancel()
	wantError(t, client.Call(ctx, put, nil), context.DeadlineExceeded)
}

func TestALongPollThatOutlastsItsContextDoesNotBlameTheNode(t *testing.T) {
	t.Parallel()
	queue := newFakeCluster(t, 1).connect().Queue("a")
	ctx, cancel := context.WithTimeout(testContext(t), 200*time.Millisecond)
	defer cancel()
	_, err := queue.Take(ctx, rukun.TakeOptions{Wait: rukun.Forever})
	wantError(t, err, context.DeadlineExceeded)
	if strings.Contains(err.Error(), "did not respond") {
		t.Fatal(err)
	}
}

func TestBusyIsRetriedAsANewRequest(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	done := startCall(testContext(t), f.connect(), put)
	f.expect("cache.put").reject(rukun.ErrBusy)
	retry := f.expect("cache.put")
	equal(t, retry.number("seq"), 2)
	equal(t, retry.number("first_unanswered"), 2)

	// After a lost response, a new request ID could apply the write twice.
	retry.socket.Close()
	f.expect("cache.put").reject(rukun.ErrBusy)
	retry = f.expect("cache.put")
	equal(t, retry.number("seq"), 2)
	retry.respond(fields{})
	must(t, receive(t, done))
}

func TestReadsCarryTheHighestPosition(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client := f.connect()
	for _, step := range []struct{ sent, returned any }{
		{nil, "a:0=9,1=5"}, {"a:1=5", "a:1=4"}, {"a:1=5", "b:1=2"}, {"b:1=2", "malformed"}, {"b:1=2", nil},
	} {
		done := startCall(testContext(t), client, api.CacheGetRequest{Key: "k"})
		request := f.expect("cache.get")
		equal(t, request.fields["position"], step.sent)
		request.respond(fields{"position": step.returned})
		must(t, receive(t, done))
	}
}

func TestADeliveryThatCrossesItsCancellationIsRequeued(t *testing.T) {
	t.Parallel()
	for _, result := range []fields{{"id": "d1"}, {"messages": []any{fields{"id": "d1"}}}} {
		f := newFakeCluster(t, 1)
		ctx, cancel := context.WithCancel(testContext(t))
		done := startCall(ctx, f.connect(), api.QueueConsumeRequest{Topic: "t", WaitMs: 60_000})
		consume := f.expect("queue.consume")
		cancel()
		wantError(t, receive(t, done), context.Canceled)
		confirmation := f.expect("lock.info")
		consume.respond(result)
		confirmation.respond(fields{})
		requeue := f.expect("queue.return")
		equal(t, requeue.fields["ids"], any([]any{"d1"}))
		requeue.respond(fields{})
	}
}

func TestLongPollsAndLargeRequestsLeaveTheMainConnectionFree(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	client, ctx := f.connect(), testContext(t)
	const polls = 1100
	for i := 0; i < polls; i++ {
		startCall(ctx, client, api.CacheGetRequest{Key: "k", WaitMs: 60_000})
	}
	load := map[net.Conn]int{}
	for i := 0; i < polls; i++ {
		load[f.expect("cache.get").socket]++
	}
	equal(t, len(load), 3)
	startCall(ctx, client, put)
	equal(t, load[f.expect("cache.put").socket], 128)
	startCall(ctx, client, api.CachePutRequest{Key: "k", Value: make([]byte, 100_000)})
	equal(t, load[f.expect("cache.put").socket], 0)
}

func TestRequestsThatWouldCloseTheConnectionAreRejected(t *testing.T) {
	t.Parallel()
	client, ctx := newFakeCluster(t, 1).connect(), testContext(t)
	var deep any
	for i := 0; i < 14; i++ {
		deep = []any{deep}
	}
	call := func(value any) error { return client.Call(ctx, api.CachePutRequest{Key: "k", Value: value}, nil) }
	wantOutcome(t, call(make([]byte, 1<<20)), rukun.ErrTooLarge, rukun.OutcomeNotDone)
	wantOutcome(t, call(deep), rukun.ErrInvalid, rukun.OutcomeNotDone)
	wantOutcome(t, call(func() {}), rukun.ErrInvalid, rukun.OutcomeNotDone)
	wantOutcome(t, client.CallMethod(ctx, "cache.putt", nil, nil), rukun.ErrNotFound, rukun.OutcomeNotDone)
}

func TestAGarbledResponseIsRetriedOnANewConnection(t *testing.T) {
	t.Parallel()
	f := newFakeCluster(t, 1)
	done := startCall(testContext(t), f.connect(), put)
	for _, garbage := range []string{"\xc1", "HTTP/1.1 400", "\x94\x01\xa1x\xc0\xc0", "\x93\x02\xa5event\x91\x01"} {
		ok(f.expect("cache.put").socket.Write([]byte(garbage)))
	}
	f.expect("cache.put").respond(fields{})
	must(t, receive(t, done))
}

func TestSlotsAgreeWithTheNode(t *testing.T) {
	t.Parallel()
	client, name := newClient(t), uniqueName(t)
	for _, topic := range []string{name, name + "{tag}", name + strings.Repeat("é", 200)} {
		var published map[string]any
		must(t, client.CallMethod(testContext(t), "queue.publish", fields{"topic": topic, "data": 1}, &published))
		got, valid := slot.OfID([]byte(published["id"].(string)))
		equal(t, valid, true)
		equal(t, got, slot.OfTopic([]byte(topic)))
	}
}
