//go:build ignore

// This file replaces rukun.go. It is built outside the module, against Debian's go-redis.
package main

import redis "gopkg.in/redis.v5"

func connect(address, key string, value []byte) func(string) []byte {
	client := redis.NewClient(&redis.Options{Addr: address})
	check(client.Set(key, value, 0).Err())
	return func(key string) []byte {
		data, err := client.Get(key).Bytes()
		check(err)
		return data
	}
}
