package rukun

import (
	"context"
	"strings"

	"rukun.invalid/rukun/api"
)

// addToHandler adds the set to the job whose handler is calling. It returns that job's sets if this
// one is named after it.
func (s *JobSet) addToHandler(ctx context.Context) *handlerSets {
	run, _ := ctx.Value(handlerSetsKey{}).(*handlerSets)
	if run == nil {
		return nil
	}
	run.add(s, false)
	if !strings.Contains(s.name, run.messageID) {
		return nil
	}
	return run
}

// submitAgain returns the state of a job's own set if it is already sealed. The list may have become
// shorter since, but a new item would never run.
func (s *JobSet) submitAgain(ctx context.Context, jobs []any, o JobSetOptions) (JobSetInfo, bool, error) {
	info, err := s.Info(ctx)
	if err == nil && (info.State == "open" || info.State == "expired" || o.isForeign(info)) {
		return JobSetInfo{}, false, nil
	}
	var known map[string]bool
	if err == nil && !o.SkipVerify && info.State != "cancelled" {
		known, err = s.hashes(ctx, info.Added)
	}
	if code := codeOf(err); code == ErrNotFound || code == ErrForbidden {
		return JobSetInfo{}, false, nil
	}
	if err == nil && known != nil {
		err = s.requireKnown(jobs, newMemberKeys(o), known)
	}
	if err != nil {
		return JobSetInfo{}, false, err
	}
	return info, true, nil
}

// hashes returns nil unless the set has one for each of its creator's jobs.
func (s *JobSet) hashes(ctx context.Context, added int64) (map[string]bool, error) {
	known, request := map[string]bool{}, api.JobsetHashesRequest{Topic: s.topic, Name: s.name}
	for {
		page, err := fetch[api.JobsetHashesResponse](ctx, s.client, &request)
		if err != nil {
			return nil, err
		}
		for _, hash := range page.Hashes {
			known[hash] = true
		}
		added -= int64(len(page.Hashes))
		if request.After = page.After; page.After == "" {
			break
		}
	}
	if added > 0 {
		return nil, nil
	}
	return known, nil
}

func (s *JobSet) requireKnown(jobs []any, keys *memberKeys, known map[string]bool) error {
	for i, data := range jobs {
		value, err := encodeValue("jobs", data)
		if err != nil {
			return err
		}
		key, err := keys.add(data, value)
		if err != nil {
			return err
		}
		if !known[memberHash(key)] {
			return newError(ErrVersionMismatch, "job set %q was sealed by this job without the item at index %d; "+
				"submit new items under another name, or set Key together with SkipVerify to ignore them", s.name, i)
		}
	}
	return nil
}
