package rukun

import (
	"context"
	"log"
	"sync"
	"time"

	"rukun.invalid/rukun/api"
)

// progressWait is how long a handler waits for a report before it continues in the background.
const progressWait = 2 * time.Second

var droppedProgressWarning sync.Once

// progressSender sends the reports of a worker's job in order, and skips the outdated ones.
type progressSender struct {
	mu     sync.Mutex
	latest *api.QueueProgressRequest
	flush  *progressFlush // Nil if nothing is left to send.
}

type progressFlush struct {
	startedAt time.Time
	done      chan struct{}
	err       error
}

// Progress stores a value of up to 4 KiB for Queue.Job, if the topic has KeepMs set. It does not
// extend the job. In a worker, an outage is not an error: Progress returns within 2 seconds, and
// the latest value is sent later. A value that a full cluster rejects is dropped.
func (j *Job) Progress(ctx context.Context, progress any) error {
	value, err := encodeValue("progress", progress)
	if err != nil {
		return err
	}
	request := &api.QueueProgressRequest{ID: j.ID, Value: value}
	if j.runner == nil || j.ctx.Err() != nil || ctx.Err() != nil {
		return j.client.Call(ctx, request, nil)
	}
	flush := j.progress.submit(j, request)
	timer := time.NewTimer(progressWait - time.Since(flush.startedAt))
	defer timer.Stop()
	select {
	case <-flush.done:
		return flush.err
	case <-ctx.Done():
		return withUnknownOutcome(contextError(ctx))
	case <-timer.C:
		return nil
	}
}

func (s *progressSender) submit(job *Job, request *api.QueueProgressRequest) *progressFlush {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest = request; s.flush == nil {
		s.flush = &progressFlush{startedAt: time.Now(), done: make(chan struct{})}
		go s.run(job, request)
	}
	return s.flush
}

// run ends with the job's context at the latest.
func (s *progressSender) run(job *Job, request *api.QueueProgressRequest) {
	for request != nil {
		err := job.client.Call(job.ctx, request, nil)
		if codeOf(err) == ErrFull { // The handler must go on, because finished jobs free memory.
			droppedProgressWarning.Do(func() {
				log.Printf("rukun: %s: dropping the progress reports that do not fit: %v", job.Topic, err)
			})
			err = nil
		}
		mustRepeat := isOutage(err) && job.client.sleep(job.ctx, tokenPause) == nil
		s.mu.Lock()
		if !mustRepeat && s.latest == request {
			s.flush.err = err
			close(s.flush.done)
			s.latest, s.flush = nil, nil
		}
		request = s.latest
		s.mu.Unlock()
	}
}

// await waits for the last report, which the cluster would reject once the job is settled.
func (s *progressSender) await(ctx context.Context, stopping <-chan struct{}) {
	s.mu.Lock()
	flush := s.flush
	s.mu.Unlock()
	if flush != nil {
		select {
		case <-flush.done:
		case <-ctx.Done():
		case <-stopping:
		}
	}
}
