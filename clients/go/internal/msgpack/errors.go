// Package msgpack encodes and decodes the messages of Rukun's RPC protocol and the user values
// inside them.
//
// Protocol structs name their fields with msgpack tags. User values follow the rules of
// encoding/json, so that every SDK and the HTTP API can read them. A user value starts at
// AppendValue or UnmarshalValue, at a field of type any in a protocol struct, and at any struct
// without msgpack tags.
//
// Decoded results never share memory with the input, unless a function says so.
package msgpack

import (
	"errors"
	"fmt"
	"strings"
)

const (
	// MaxValueDepth is the nesting limit of a user value.
	MaxValueDepth = 64
	// MaxDepth is the nesting limit of a message: a user value and the envelope around it.
	MaxDepth = MaxValueDepth + 16
	// MaxSize is the size limit of an encoded message, in bytes.
	MaxSize = 64 << 20
)

// Targets for errors.Is.
var (
	ErrTooLarge  = errors.New("too large")
	ErrTooDeep   = errors.New("nested too deeply")
	ErrMalformed = errors.New("invalid msgpack")

	errTruncated = fmt.Errorf("%w: unexpected end of data", ErrMalformed)
)

func tooDeep(limit int) error {
	return fmt.Errorf("%w: the limit is %d levels; check for a cycle", ErrTooDeep, limit)
}

func tooLarge(limit int) error {
	return fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, limit)
}

// pathError names the part of a value that caused an error.
type pathError struct {
	path string
	err  error
}

func (e *pathError) Error() string { return strings.TrimPrefix(e.path, ".") + ": " + e.err.Error() }
func (e *pathError) Unwrap() error { return e.err }

func atKey(key string, err error) error  { return at(fmt.Sprintf(".%.40s", key), err) }
func atIndex(index int, err error) error { return at(fmt.Sprintf("[%d]", index), err) }

func at(step string, err error) error {
	if errors.Is(err, ErrTooDeep) {
		return err // The path would be longer than the message.
	}
	if inner, ok := err.(*pathError); ok {
		return &pathError{step + inner.path, inner.err}
	}
	return &pathError{step, err}
}
