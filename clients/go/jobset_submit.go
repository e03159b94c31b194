package rukun

import (
	"context"
	"hash/crc32"

	"rukun.invalid/rukun/api"
)

// submitBatchBytes is the size at which Submit starts another request.
const submitBatchBytes = 512 << 10

// submitShrink divides a request that does not fit. It is large because ErrBusy takes a deadline each time.
const submitShrink = 8

// Submit opens the set, adds a job for each item and seals it. Until the seal, a repeat adds the
// jobs that are missing. Without keys, it fails unless the list begins with the set's jobs. After the
// seal, it fails unless it has the same jobs. It fails with ErrGone if the set was cancelled or has expired.
// A job's repeated Submit of a sealed set whose name contains its MessageID returns the state, and
// fails only if the list has a new item. Pass the handler's context for that.
func (s *JobSet) Submit(ctx context.Context, jobs []any, options ...JobSetOptions) (JobSetInfo, error) {
	o, err := only(options)
	if err != nil {
		return JobSetInfo{}, err
	}
	if each := o.Jobs; each.ID != "" || each.Unique != "" || each.Fence != 0 || each.JobSet != "" {
		return JobSetInfo{}, newError(ErrInvalid, "Jobs cannot have an ID, Unique, Fence or JobSet; "+
			"use Open, PublishMessages and Seal")
	}
	if o.Key != nil && o.KeyByData {
		return JobSetInfo{}, newError(ErrInvalid, "set either Key or KeyByData, not both")
	}
	u := submission{set: s, options: o, requestMax: batchMax}
	if o.Key != nil || o.KeyByData {
		u.keys = newMemberKeys(o)
	}
	if u.owner = s.addToHandler(ctx); u.owner != nil {
		u.options.Jobs.Tenant = tenantOf(o.Jobs.Tenant, u.owner.tenant)
		if info, isSealed, err := s.submitAgain(ctx, jobs, u.options); isSealed || err != nil {
			return info, err
		}
	}
	info, err := u.run(ctx, jobs)
	if err == nil && ctx.Value(handlerSetsKey{}) == nil {
		s.client.unowned.add(s)
	}
	if info.Created = u.isCreated; u.isCreated || u.hasAdded {
		err = withUnknownOutcome(err)
	}
	return info, err
}

// submission is one Submit. The state of the set decides what happens to the list:
//   - A keyed set gets every job with its key, and skips those that it has.
//   - A set that was sealed with a digest gets none. The list is compared with the digest.
//   - Any other set gets the jobs after its position, if the checksums agree up to there.
type submission struct {
	set                         *JobSet
	options                     JobSetOptions
	keys                        *memberKeys // nil: it resumes only by position.
	batch                       []submittedJob
	count                       int64 // Of the list so far.
	storedCount, storedChecksum int64
	incarnation, digest         int64
	requestMax                  int
	isKeyed, isSealed           bool
	hasStoredPrefix             bool // The list has had the set's checksum at its position.
	isCreated, hasAdded         bool
	owner                       *handlerSets // Of the calling job, if the set is named after it. It then stores hashes.
}

type submittedJob struct {
	message  api.Message
	key      string
	checksum int64 // Of the list up to and including this job.
}

func (u *submission) run(ctx context.Context, jobs []any) (JobSetInfo, error) {
	if err := u.open(ctx); err != nil {
		return JobSetInfo{}, err
	}
	keys := u.keys
	if keys == nil && u.owner != nil {
		keys = newMemberKeys(u.options)
	}
	checksum, size := crc32.NewIEEE(), 0
	for i, data := range jobs {
		var job submittedJob
		value, err := encodeValue("jobs", data)
		if err == nil && keys != nil {
			job.key, err = keys.add(data, value)
		}
		if err != nil {
			return JobSetInfo{}, err
		}
		job.message, _ = u.set.client.newMessage(ctx, "jobs", value, u.options.Jobs) // Only encoding can fail.
		_, _ = checksum.Write(value.RawMsgpack())
		job.checksum = int64(checksum.Sum32())
		if u.count++; u.count == u.storedCount {
			u.hasStoredPrefix = job.checksum == u.storedChecksum
		}
		u.batch = append(u.batch, job)
		size += len(value.RawMsgpack()) + len(job.key)
		for name, text := range job.message.Headers {
			size += len(name) + len(text)
		}
		if len(u.batch) == batchMax || size >= submitBatchBytes || i == len(jobs)-1 {
			if err := u.flush(ctx); err != nil {
				return JobSetInfo{}, err
			}
			u.batch, size = u.batch[:0], 0
		}
	}
	return u.seal(ctx)
}

// store lets a job split although its backlog has used all space. A batch is divided if it does not
// fit, so its rejection does not show yet that the job has to wait.
func store[R any](u *submission, isBatch bool, send func(useReserve bool) (R, error)) (R, error) {
	response, err := send(false)
	if u.owner == nil {
		return response, err
	}
	if codeOf(err) == ErrFull {
		response, err = send(true)
	}
	if code := codeOf(err); (code == ErrBusy || code == ErrFull) && !isBatch && asError(err).Field != "use_reserve" {
		u.owner.lacksSpace.Store(true)
	}
	return response, err
}

func (u *submission) open(ctx context.Context) error {
	info, err := store(u, false, func(useReserve bool) (JobSetInfo, error) {
		return u.set.open(ctx, u.options, useReserve)
	})
	if codeOf(err) == ErrExists && u.options.SkipVerify {
		info, err = u.set.Info(ctx) // It keeps its steps.
	}
	switch {
	case err != nil:
		return err
	case u.options.isForeign(info):
		return newError(ErrExists, "job set %q belongs to another tenant; use another name", u.set.name)
	case info.State == "cancelled" || info.State == "expired":
		return newError(ErrGone, "job set %q is %s; use another name", u.set.name, info.State)
	case u.isKeyed && info.Added < u.storedCount:
		return u.lostError()
	case u.incarnation == 0:
		u.incarnation, u.isCreated = info.Incarnation, info.Created
	}
	u.storedCount, u.storedChecksum, u.isSealed = info.Added, info.Checksum, info.State != "open"
	if u.keys != nil {
		u.isKeyed, u.digest = info.Keyed, info.Digest
	}
	return nil
}

func (u *submission) lostError() error {
	return newError(ErrVersionMismatch, "job set %q has lost jobs that were added; submit it again", u.set.name)
}

// missing returns the jobs of the batch that have yet to be sent.
func (u *submission) missing() ([]submittedJob, error) {
	stored := len(u.batch) - int(u.count-u.storedCount)
	isChecked := !u.options.SkipVerify || u.keys != nil && !u.isSealed
	switch {
	case u.isKeyed:
		return u.batch, nil
	case u.digest != 0 || stored > len(u.batch):
		return nil, nil
	case stored < 0:
		return nil, u.lostError()
	case stored > 0 && isChecked && u.batch[stored-1].checksum != u.storedChecksum:
		return nil, newError(ErrVersionMismatch, "job set %q has %d jobs from another list; "+
			"pass the same jobs in the same order, or cancel it and use another name; "+
			"a list that can change needs Key from its first run", u.set.name, u.storedCount)
	}
	return u.batch[stored:], nil
}

func (u *submission) flush(ctx context.Context) error {
	for {
		jobs, err := u.missing()
		if len(jobs) == 0 {
			return err
		}
		if len(jobs) > u.requestMax {
			jobs = jobs[:u.requestMax]
		}
		if err := u.publish(ctx, jobs); err != nil {
			return err
		}
	}
}

// publish also returns nil if another attempt can succeed.
func (u *submission) publish(ctx context.Context, jobs []submittedJob) error {
	request := api.QueuePublishRequest{Topic: u.set.topic, Jobset: u.set.name, JobsetIncarnation: u.incarnation,
		JobsetOffset: api.Ptr(u.storedCount), JobsetChecksum: jobs[len(jobs)-1].checksum}
	for _, job := range jobs {
		request.Messages = append(request.Messages, job.message)
		if u.isKeyed {
			request.JobsetKeys = append(request.JobsetKeys, job.key)
		}
		if u.owner != nil {
			request.JobsetHashes = append(request.JobsetHashes, memberHash(job.key))
		}
	}
	response, err := store(u, len(jobs) > 1, func(useReserve bool) (api.QueuePublishResponse, error) {
		request.UseReserve = useReserve
		return fetch[api.QueuePublishResponse](ctx, u.set.client, &request)
	})
	switch code := codeOf(err); {
	case err == nil && u.isKeyed:
		u.storedCount, u.batch, u.hasAdded = response.Added, u.batch[len(jobs):], true
	case err == nil:
		u.storedCount, u.storedChecksum, u.hasAdded = u.storedCount+int64(len(jobs)), request.JobsetChecksum, true
	case code == ErrVersionMismatch: // Another run of the creator is ahead.
		return u.open(ctx)
	case code == ErrInvalid && u.isKeyed: // Another run may have sealed the set.
		if again := u.open(ctx); again != nil || u.isSealed {
			return again
		}
	case (code == ErrBusy || code == ErrFull) && len(jobs) > 1:
		u.requestMax = (len(jobs) + submitShrink - 1) / submitShrink
		return nil
	}
	return err
}

func (u *submission) seal(ctx context.Context) (JobSetInfo, error) {
	for {
		request := api.JobsetSealRequest{Topic: u.set.topic, Name: u.set.name, Added: api.Ptr(u.storedCount),
			Incarnation: u.incarnation}
		if u.isKeyed {
			request.Digest = u.keys.digest()
		} else if u.digest == 0 {
			request.Added = api.Ptr(u.count)
		} else if err := u.compare(); err != nil {
			return JobSetInfo{}, err
		}
		info, err := fetch[JobSetInfo](ctx, u.set.client, &request)
		if codeOf(err) != ErrVersionMismatch || !u.isKeyed {
			return info, err
		}
		if err := u.open(ctx); err != nil { // Another run has added more.
			return JobSetInfo{}, err
		}
	}
}

// compare fails unless the sealed set has the jobs of the whole list.
func (u *submission) compare() error {
	isPrefix := u.hasStoredPrefix || u.storedCount == 0 || u.options.SkipVerify
	switch {
	case u.keys.digest() == u.digest:
	case isPrefix && u.count > u.storedCount:
		return newError(ErrInvalid, "job set %q is sealed, and lacks some of these jobs; use another name", u.set.name)
	case !u.options.SkipVerify && !(isPrefix && u.count == u.storedCount):
		return newError(ErrVersionMismatch, "job set %q is sealed with other jobs; use another name", u.set.name)
	}
	return nil
}
