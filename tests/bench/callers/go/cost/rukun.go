package main

import (
	"context"
	"os"

	"rukun.invalid/rukun"
)

// connect stores a value, and returns a function that reads one.
func connect(address, key string, value []byte) func(string) []byte {
	ctx := context.Background()
	check(os.Setenv("RUKUN_ENDPOINTS", address))
	client, err := rukun.Connect(ctx)
	check(err)
	cache := client.Cache("go")
	_, err = cache.Put(ctx, key, value)
	check(err)
	return func(key string) (data []byte) {
		_, err := cache.Get(ctx, key, &data)
		check(err)
		return data
	}
}
