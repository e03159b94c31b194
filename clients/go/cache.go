package rukun

import (
	"context"
	"time"
	"unicode/utf8"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/msgpack"
)

// Cache is a named cache in the cluster. It is safe for concurrent use. A client never reads a
// value that is older than one that it has written or read.
type Cache struct {
	client *Client
	name   string
}

// Cache returns the cache with this name, or the default cache for "". It sends no request.
func (c *Client) Cache(name string) *Cache {
	if name == "" {
		name = "default"
	}
	return &Cache{c, name}
}

// Name returns the name of the cache.
func (c *Cache) Name() string { return c.name }

// Entry is the result of reading a key.
type Entry struct {
	// Found reports whether the key has an entry. If not, the other fields are zero.
	Found bool
	Value Value
	// Version increases with every write.
	Version int64
	// Stale reports whether the entry's soft TTL has expired.
	Stale bool
	// Tags is nil if the entry has none.
	Tags []string
}

// Get decodes the value of key into the variable that target points to, and reports whether the
// key has a value. A missing key is not an error, and leaves the variable unchanged.
func (c *Cache) Get(ctx context.Context, key string, target any) (bool, error) {
	entry, err := c.Entry(ctx, key)
	if !entry.Found {
		return false, err
	}
	// The entry goes no further, so its bytes need no copy.
	if bytes, ok := target.(*[]byte); ok && bytes != nil {
		if data, err := msgpack.NewDecoder(entry.Value.RawMsgpack()).Bytes(); err == nil {
			*bytes = data
			return true, nil
		}
	}
	return true, decodeEntry(key, entry.Value, target)
}

func decodeEntry(key string, value Value, target any) error {
	if err := value.Decode(target); err != nil {
		return newError(ErrInvalid, "key %q: %v", key, err)
	}
	return nil
}

// Entry returns the value of key with its version.
func (c *Cache) Entry(ctx context.Context, key string) (Entry, error) {
	response, err := fetch[api.CacheGetResponse](ctx, c.client, &api.CacheGetRequest{Cache: c.name, Key: key})
	return Entry{response.Found, response.Value, response.Version, response.Stale, response.Tags}, err
}

// GetMany returns the entries that exist. It sends one request per 1,000 keys.
func (c *Cache) GetMany(ctx context.Context, keys ...string) (map[string]Entry, error) {
	entries := map[string]Entry{}
	for len(keys) > 0 {
		batch := keys
		if len(batch) > batchMax {
			batch = batch[:batchMax]
		}
		keys = keys[len(batch):]
		response, err := fetch[api.CacheGetResponse](ctx, c.client, &api.CacheGetRequest{Cache: c.name, Keys: batch})
		if err != nil {
			return nil, err
		}
		for _, entry := range response.Entries {
			if entry.Found {
				entries[entry.Key] = Entry{true, entry.Value, entry.Version, entry.Stale, entry.Tags}
			}
		}
	}
	return entries, nil
}

// PutOptions modify Cache.Put and Cache.PutMany.
type PutOptions struct {
	// TTL is the lifetime of the entry. Default: the cache's TTL.
	TTL time.Duration
	// SoftTTL is the time until the entry becomes stale.
	SoftTTL time.Duration
	// IfVersion fails the put with ErrVersionMismatch unless the entry has this version. Version 0
	// requires that the entry does not exist.
	IfVersion *int64
	// IfAbsent fails the put with ErrExists if the entry exists.
	IfAbsent bool
	// Fence is the fencing token of a lock. The put fails with ErrStaleFence if a higher one was
	// seen for the key, or under the same FenceName.
	Fence     int64
	FenceName string
	// Tags are up to 16 names by which InvalidateTags can delete the entry. They need a TTL.
	Tags []string
}

// Put stores a value and returns its version. value is a []byte, or any value that encoding/json
// accepts.
func (c *Cache) Put(ctx context.Context, key string, value any, options ...PutOptions) (int64, error) {
	o, err := only(options)
	if err != nil {
		return 0, err
	}
	encoded, err := encodeValue("value", value)
	if err != nil {
		return 0, err
	}
	response, err := fetch[api.CachePutResponse](ctx, c.client, &api.CachePutRequest{
		Cache: c.name, Key: key, Value: encoded, TTLMs: millis(o.TTL), SoftTTLMs: millis(o.SoftTTL),
		IfVersion: o.IfVersion, IfAbsent: o.IfAbsent, Fence: o.Fence, FenceName: o.FenceName,
		Tags: o.Tags,
	})
	return response.Version, err
}

// Delete removes a key and reports whether it existed.
func (c *Cache) Delete(ctx context.Context, key string) (bool, error) {
	response, err := fetch[api.CacheDeleteResponse](ctx, c.client,
		&api.CacheDeleteRequest{Cache: c.name, Key: key})
	return response.Deleted, err
}

// DeleteVersion is Delete, but fails with ErrVersionMismatch unless the entry has this version.
func (c *Cache) DeleteVersion(ctx context.Context, key string, version int64) (bool, error) {
	response, err := fetch[api.CacheDeleteResponse](ctx, c.client,
		&api.CacheDeleteRequest{Cache: c.name, Key: key, IfVersion: &version})
	return response.Deleted, err
}

// DeleteMany removes up to 1,000 keys and returns how many existed. It is not atomic.
func (c *Cache) DeleteMany(ctx context.Context, keys ...string) (int, error) {
	if len(keys) == 0 {
		return 0, nil
	}
	response, err := fetch[api.CacheDeleteResponse](ctx, c.client,
		&api.CacheDeleteRequest{Cache: c.name, Keys: keys})
	deleted := 0
	for _, result := range response.Results {
		if result.Deleted {
			deleted++
		}
		if result.Code != "" && err == nil {
			err = withUnknownOutcome(newError(Code(result.Code),
				"cannot delete key %q; other keys may have been deleted", result.Key))
		}
	}
	return deleted, err
}

// AddOptions apply when Cache.Add creates the counter.
type AddOptions struct {
	// Initial is the value before delta is added.
	Initial int64
	// TTL is the lifetime of the counter. Default: the cache's TTL.
	TTL time.Duration
}

// Add atomically adds delta to a counter and returns the new value.
func (c *Cache) Add(ctx context.Context, key string, delta int64, options ...AddOptions) (int64, error) {
	o, err := only(options)
	if err != nil {
		return 0, err
	}
	response, err := fetch[api.CacheAddResponse](ctx, c.client, &api.CacheAddRequest{
		Cache: c.name, Key: key, Delta: delta, Initial: o.Initial, TTLMs: millis(o.TTL),
	})
	return response.Value, err
}

// Touch sets the TTL of an entry, counted from now, and reports whether the entry exists.
func (c *Cache) Touch(ctx context.Context, key string, ttl time.Duration) (bool, error) {
	if err := checkPeriods(period{"ttl", ttl}); err != nil {
		return false, err
	}
	response, err := fetch[api.CacheTouchResponse](ctx, c.client,
		&api.CacheTouchRequest{Cache: c.name, Key: key, TTLMs: millis(ttl)})
	return response.Touched, err
}

// Invalidate removes the entries whose keys start with prefix, and returns their number. An empty
// prefix removes all entries.
func (c *Cache) Invalidate(ctx context.Context, prefix string) (int64, error) {
	response, err := fetch[api.CacheInvalidateResponse](ctx, c.client,
		&api.CacheInvalidateRequest{Cache: c.name, Prefix: prefix})
	return response.Count, err
}

// InvalidateTags removes the entries with any of the tags. It takes one request per 16 tags.
func (c *Cache) InvalidateTags(ctx context.Context, tags ...string) error {
	const tagsMax, tagSizeMax = 16, 512
	for i, tag := range tags {
		if tag == "" || len(tag) > tagSizeMax || !utf8.ValidString(tag) {
			return newError(ErrOutOfBounds, "tags[%d]: expected 1 to %d bytes of UTF-8", i, tagSizeMax)
		}
	}
	for at := 0; at < len(tags); at += tagsMax {
		request := api.CacheInvalidateRequest{Cache: c.name, Tags: tags[at:]}
		if len(request.Tags) > tagsMax {
			request.Tags = request.Tags[:tagsMax]
		}
		if err := c.client.Call(ctx, &request, nil); err != nil {
			if at > 0 {
				return withUnknownOutcome(err)
			}
			return err
		}
	}
	return nil
}

// lacksTags reports whether an empty list would be omitted from the request, which would then
// remove all entries.
func lacksTags(request api.Request) bool {
	switch r := request.(type) {
	case *api.CacheInvalidateRequest:
		return r != nil && lacksTags(*r)
	case api.CacheInvalidateRequest:
		return r.Tags != nil && len(r.Tags) == 0
	}
	return false
}

// Stats returns the counters of the cache.
func (c *Cache) Stats(ctx context.Context) (api.CacheStatsResponse, error) {
	return fetch[api.CacheStatsResponse](ctx, c.client, &api.CacheStatsRequest{Cache: c.name})
}

// Configure changes the given settings and keeps the others. settings.Cache is ignored.
func (c *Cache) Configure(ctx context.Context, settings api.CacheConfigureRequest) error {
	settings.Cache = c.name
	return c.client.Call(ctx, &settings, nil)
}
