package api

import (
	"errors"
	"fmt"

	"rukun.invalid/rukun/internal/msgpack"
)

// Value is an encoded user value: the data of a message, a cache entry, or the progress or result
// of a job. It is immutable. The zero Value is absent, which is different from null.
//
// A Value can be passed wherever a request takes a value, and is then sent unchanged.
type Value struct {
	encoded []byte
}

// NewValue encodes v. A []byte is stored as bytes. Everything else follows the rules of
// encoding/json, except that a float stays a float even if it is a whole number, and that invalid
// UTF-8 or a NUL byte in a map key is an error.
func NewValue(v any) (Value, error) {
	if value, ok := v.(Value); ok && value.Exists() {
		return value, nil
	}
	encoded, err := msgpack.AppendValue(make([]byte, 0, 64), v)
	if err != nil {
		return Value{}, fmt.Errorf("cannot encode value: %w", err)
	}
	return Value{encoded}, nil
}

// Exists reports whether there is a value. A null value exists.
func (v Value) Exists() bool { return len(v.encoded) > 0 }

// Decode stores the value in the variable that target points to, by the rules of encoding/json.
// A *string or *[]byte accepts both text and bytes. In a variable of type any, an integer becomes
// an int64, or a uint64 if it is above that range, and bytes become a []byte.
func (v Value) Decode(target any) error {
	if !v.Exists() {
		return errors.New("cannot decode value: there is none")
	}
	if err := msgpack.UnmarshalValue(v.encoded, target); err != nil {
		return fmt.Errorf("cannot decode value: %w", err)
	}
	return nil
}

// Bytes returns a copy of the value and true if it was stored as bytes.
func (v Value) Bytes() ([]byte, bool) {
	data, err := msgpack.NewDecoder(v.encoded).Bytes()
	if err != nil {
		return nil, false
	}
	return append([]byte{}, data...), true
}

// MarshalJSON returns the value as JSON. Bytes become a base64 string, and an absent value null.
func (v Value) MarshalJSON() ([]byte, error) {
	if !v.Exists() {
		return []byte("null"), nil
	}
	return msgpack.ToJSON(v.encoded)
}

// String returns the value as JSON, for logs.
func (v Value) String() string {
	text, err := v.MarshalJSON()
	if err != nil {
		return fmt.Sprintf("<%v>", err)
	}
	return string(text)
}

// RawMsgpack returns the msgpack encoding. The caller must not modify it.
func (v Value) RawMsgpack() []byte { return v.encoded }

// SetRawMsgpack replaces the value with one msgpack object, and takes ownership of data.
func (v *Value) SetRawMsgpack(data []byte) { v.encoded = data }
