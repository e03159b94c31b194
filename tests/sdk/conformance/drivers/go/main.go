// The conformance driver of the Go SDK. The protocol is in tests/sdk/conformance/README.md.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"sync"

	"rukun.invalid/rukun"
)

type fields = map[string]any

// A handler runs one command. Its result is ignored if it returns an error.
type handler func(ctx context.Context, c *command) (fields, error)

// callbackError is the failure that a resume message asked for.
type callbackError string

func (e callbackError) Error() string { return string(e) }

// registry is a map that is safe for concurrent use. A missing key yields the zero value.
type registry[K comparable, V any] struct{ entries sync.Map }

func (r *registry[K, V]) put(key K, value V) { r.entries.Store(key, value) }
func (r *registry[K, V]) remove(key K)       { r.entries.Delete(key) }

func (r *registry[K, V]) get(key K) V {
	entry, _ := r.entries.Load(key)
	value, _ := entry.(V)
	return value
}

// callbackKey identifies a callback that waits for a resume message.
type callbackKey struct {
	command int
	job     string
}

var (
	clients   registry[int, *rukun.Client]
	locks     registry[int, *heldLock]
	jobs      registry[string, *rukun.Job]
	cancels   registry[int, context.CancelFunc]
	callbacks registry[callbackKey, chan *command]

	outputMutex sync.Mutex
)

func main() {
	input := json.NewDecoder(os.Stdin)
	for {
		c := new(command)
		if err := input.Decode(c); err == io.EOF {
			return
		} else if err != nil {
			log.Fatalf("cannot read a command: %v", err)
		}
		receive(c)
	}
}

func receive(c *command) {
	switch c.Op {
	case "cancel", "stop": // The end of its context stops a worker gracefully.
		if cancel := cancels.get(c.Target); cancel != nil {
			cancel()
		}
	case "resume":
		select {
		case callbacks.get(callbackKey{c.Target, c.Job}) <- c:
		default:
		}
	default:
		ctx, cancel := context.WithCancel(context.Background())
		cancels.put(c.ID, cancel)
		go func() {
			defer cancels.remove(c.ID)
			defer cancel()
			write(execute(ctx, c))
		}()
	}
}

func execute(ctx context.Context, c *command) fields {
	for _, handlers := range []map[string]handler{clientHandlers, lockHandlers, queueHandlers,
		scheduleHandlers, limiterHandlers, cacheHandlers, jobSetHandlers, tenantHandlers} {
		if run, ok := handlers[c.Op]; ok {
			result, err := run(ctx, c)
			if err != nil {
				return fields{"id": c.ID, "error": errorFields(err)}
			}
			if result == nil {
				result = fields{}
			}
			return fields{"id": c.ID, "result": result}
		}
	}
	return fields{"id": c.ID, "error": errorFields(fmt.Errorf("unknown command %q", c.Op))}
}

func errorFields(err error) fields {
	failure := &rukun.Error{Code: "driver", Outcome: rukun.OutcomeNotDone}
	switch {
	case errors.As(err, &failure):
	case errors.As(err, new(callbackError)):
		failure.Code = "callback"
	case errors.Is(err, rukun.ErrHungHandlers):
		failure.Code = "hung_handlers"
	case errors.Is(err, context.Canceled): // from a callback
		failure.Code = rukun.ErrCancelled
	}
	return fields{"code": failure.Code, "outcome": failure.Outcome, "retryable": failure.Retryable,
		"message": err.Error()}
}

func write(message fields) {
	outputMutex.Lock()
	defer outputMutex.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(message); err != nil {
		log.Fatalf("cannot write a response: %v", err)
	}
}

// callback writes an event, and returns the value that the matching resume message asks for.
func (c *command) callback(ctx context.Context, job string, event fields) (any, error) {
	message, err := c.awaitResume(ctx, job, event)
	if err != nil {
		return nil, err
	}
	return message.Value.native, nil
}

func (c *command) awaitResume(ctx context.Context, job string, event fields) (*command, error) {
	key, resumed := callbackKey{c.ID, job}, make(chan *command, 1)
	callbacks.put(key, resumed)
	defer callbacks.remove(key)
	write(fields{"id": c.ID, "event": event})
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case message := <-resumed:
		if message.Panic {
			panic(callbackError(*message.Fail))
		}
		if message.Fail != nil {
			return nil, callbackError(*message.Fail)
		}
		return message, nil
	}
}
