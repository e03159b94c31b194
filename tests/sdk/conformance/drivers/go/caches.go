package main

import (
	"context"
	"fmt"
	"os"

	"rukun.invalid/rukun"
)

var cacheHandlers = map[string]handler{
	"cache.put": func(ctx context.Context, c *command) (fields, error) {
		version, err := c.cache().Put(ctx, c.Key, c.Value.native, rukun.PutOptions{
			TTL: c.TTLMs.duration(), IfVersion: c.IfVersion, IfAbsent: c.IfAbsent, Fence: c.Fence,
			Tags: c.Tags})
		return fields{"version": version}, err
	},
	"cache.put_many": func(ctx context.Context, c *command) (fields, error) {
		entries := map[string]any{}
		for i, key := range c.Keys {
			entries[key] = c.Items[i].native
		}
		versions, err := c.cache().PutMany(ctx, entries, rukun.PutOptions{TTL: c.TTLMs.duration(), Tags: c.Tags})
		return fields{"versions": versions}, err
	},
	"cache.invalidate_tags": func(ctx context.Context, c *command) (fields, error) {
		return fields{}, c.cache().InvalidateTags(ctx, c.Tags...)
	},
	"cache.get": func(ctx context.Context, c *command) (fields, error) {
		entry, err := c.cache().Entry(ctx, c.Key)
		if !entry.Found {
			return fields{"found": false}, err
		}
		return fields{"found": true, "value": valueFields(entry.Value), "version": entry.Version,
			"tags": append([]string{}, entry.Tags...)}, err
	},
	"cache.delete": func(ctx context.Context, c *command) (fields, error) {
		deleted, err := c.cache().Delete(ctx, c.Key)
		return fields{"deleted": deleted}, err
	},
	"cache.add": func(ctx context.Context, c *command) (fields, error) {
		sum, err := c.cache().Add(ctx, c.Key, c.Delta.native.(int64))
		return fields{"value": fields{"json": fmt.Sprint(sum)}}, err
	},
	"cache.fill": func(ctx context.Context, c *command) (fields, error) {
		var filled rukun.Value
		options := rukun.FillOptions{TTL: c.TTLMs.duration(), Stale: c.StaleMs.duration(),
			StaleIfError: c.StaleIfErrorMs.duration(), Timeout: c.TimeoutMs.duration(), Tags: c.Tags}
		if c.WaitMs != nil {
			if options.Wait = c.WaitMs.duration(); options.Wait == 0 {
				options.Wait = -1 // Zero selects the default.
			}
		}
		if c.OnError {
			options.OnError = func(err error) { fmt.Fprintln(os.Stderr, "on_error:", err) }
		}
		err := c.cache().Fill(ctx, c.Key, &filled, func(ctx context.Context) (any, error) {
			return c.callback(ctx, "", fields{})
		}, optionsOf(c, options)...)
		return fields{"value": valueFields(filled)}, err
	},
}

func (c *command) cache() *rukun.Cache { return c.client().Cache(c.Cache) }
