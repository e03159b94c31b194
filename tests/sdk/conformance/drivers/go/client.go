package main

import (
	"context"
	"encoding/json"

	"rukun.invalid/rukun"
)

var clientHandlers = map[string]handler{
	"connect": func(ctx context.Context, c *command) (fields, error) {
		client, err := rukun.Connect(ctx, c.connectOptions()...)
		clients.put(c.ID, client)
		return nil, err
	},
	"close": func(_ context.Context, c *command) (fields, error) {
		return nil, c.client().Close()
	},
	"call": func(ctx context.Context, c *command) (fields, error) {
		request, err := parseJSON(c.Fields)
		if err != nil {
			return nil, err
		}
		var response fields
		if err := c.client().CallMethod(ctx, c.Method, request.(fields), &response); err != nil {
			return nil, err
		}
		text, err := json.Marshal(response)
		return fields{"response": string(text)}, err
	},
}

func (c *command) connectOptions() []rukun.Option {
	var options []rukun.Option
	if c.Endpoints != nil {
		options = append(options, rukun.WithEndpoints(*c.Endpoints))
	}
	if c.Token != nil {
		options = append(options, rukun.WithToken(*c.Token))
	}
	if c.Cluster != "" {
		options = append(options, rukun.WithCluster(c.Cluster))
	}
	if c.TokenFile != "" {
		options = append(options, rukun.WithTokenFile(c.TokenFile))
	}
	if c.CA != nil {
		options = append(options, rukun.WithCA(*c.CA))
	}
	if c.Cert != nil {
		options = append(options, rukun.WithClientCert(*c.Cert, c.Key))
	}
	if c.Name != "" {
		options = append(options, rukun.WithName(c.Name))
	}
	if c.DeadlineMs != 0 {
		options = append(options, rukun.WithDeadline(c.DeadlineMs.duration()))
	}
	if c.StaleReads {
		options = append(options, rukun.WithStaleReads())
	}
	if c.SessionTTLMs != 0 {
		options = append(options, rukun.WithSessionTTL(c.SessionTTLMs.duration()))
	}
	return options
}
