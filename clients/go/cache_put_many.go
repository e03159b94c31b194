package rukun

import (
	"context"
	"errors"
	"sort"
	"strconv"
	"sync"

	"rukun.invalid/rukun/api"
)

const (
	putBatchBytes = 1 << 20
	// The requests of PutMany that are in flight together share an fsync.
	putWindow      = 256
	putWindowBytes = 8 << 20
)

// PutMany stores any number of entries, and returns the version of each entry that it has stored.
// It sends one request per 1,000 entries, or with a condition or fence one per entry. It is not
// atomic. If a write fails, PutMany returns that error, with an unknown outcome if other entries
// may have been stored.
func (c *Cache) PutMany(ctx context.Context, entries map[string]any, options ...PutOptions) (map[string]int64, error) {
	o, err := only(options)
	if err != nil {
		return nil, err
	}
	puts := make([]api.CachePutEntry, 0, len(entries))
	for key, value := range entries {
		encoded, err := encodeValue("key "+strconv.Quote(key), value)
		if err != nil {
			return nil, err
		}
		puts = append(puts, api.CachePutEntry{Key: key, Value: encoded, TTLMs: millis(o.TTL),
			SoftTTLMs: millis(o.SoftTTL), Tags: o.Tags})
	}
	sort.Slice(puts, func(i, j int) bool { return puts[i].Key < puts[j].Key })

	p := putting{cache: c, options: o, versions: make(map[string]int64, len(puts))}
	isPlain := o.IfVersion == nil && !o.IfAbsent && o.Fence == 0 && o.FenceName == ""
	if isPlain {
		p.sendAll(ctx, puts, batchMax)
	}
	// An entry that no batch has stored gets its own request, whose error explains why.
	rest := puts[:0]
	for _, put := range puts {
		if _, isStored := p.versions[put.Key]; !isStored {
			rest = append(rest, put)
		}
	}
	p.sendAll(ctx, rest, 1)
	if p.err != nil && (p.isUnknown || len(p.versions) > 0) {
		return p.versions, withUnknownOutcome(p.err)
	}
	return p.versions, p.err
}

// putting is one call of PutMany.
type putting struct {
	cache   *Cache
	options PutOptions

	mu        sync.Mutex
	versions  map[string]int64
	err       error
	isUnknown bool
}

// sendAll stores the entries with up to countMax in each request, until one fails.
func (p *putting) sendAll(ctx context.Context, puts []api.CachePutEntry, countMax int) {
	for len(puts) > 0 && p.err == nil {
		var wg sync.WaitGroup
		var errs [putWindow]error
		for i, bytes := 0, 0; len(puts) > 0 && i < putWindow && bytes < putWindowBytes; i++ {
			count, size := nextPuts(puts, countMax)
			batch, err := puts[:count], &errs[i]
			puts, bytes = puts[count:], bytes+size
			wg.Add(1)
			go func() {
				defer wg.Done()
				*err = p.send(ctx, batch)
			}()
		}
		wg.Wait()
		for _, err := range errs {
			if p.err == nil {
				p.err = err
			}
			p.isUnknown = p.isUnknown || errors.Is(err, ErrUnknownOutcome)
		}
	}
}

// nextPuts returns how many of the entries fit one request, and their size.
func nextPuts(puts []api.CachePutEntry, countMax int) (count, size int) {
	for ; count < len(puts) && count < countMax; count++ {
		next := len(puts[count].Key) + len(puts[count].Value.(Value).RawMsgpack())
		for _, tag := range puts[count].Tags {
			next += len(tag)
		}
		if count > 0 && size+next > putBatchBytes {
			break
		}
		size += next
	}
	return count, size
}

func (p *putting) send(ctx context.Context, batch []api.CachePutEntry) (err error) {
	var response api.CachePutResponse
	if len(batch) == 1 {
		response.Results = []api.CachePutResult{{Key: batch[0].Key}}
		response.Results[0].Version, err = p.cache.Put(ctx, batch[0].Key, batch[0].Value, p.options)
	} else {
		response, err = fetch[api.CachePutResponse](ctx, p.cache.client,
			&api.CachePutRequest{Cache: p.cache.name, Entries: batch})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, result := range response.Results {
		if err == nil && result.Code == "" {
			p.versions[result.Key] = result.Version
		}
	}
	return err
}
