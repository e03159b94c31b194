package msgpack

import (
	"encoding/binary"
	"fmt"
	"math"
)

type kind uint8

const (
	kindNil kind = iota
	kindBool
	kindUint
	kindNegative
	kindFloat
	kindString
	kindBytes
	kindExtension
	kindArray
	kindMap
)

func (k kind) String() string {
	return [...]string{"null", "a boolean", "an integer", "an integer", "a float", "a string",
		"bytes", "a msgpack extension", "an array", "a map"}[k]
}

// token is the header of one object. number holds a scalar's bits, the size of a payload in
// bytes, or the length of a container.
type token struct {
	kind   kind
	number uint64
}

func (t token) hasPayload() bool { return t.kind >= kindString && t.kind <= kindExtension }

func (t token) children() uint64 {
	switch t.kind {
	case kindArray:
		return t.number
	case kindMap:
		return 2 * t.number
	}
	return 0
}

// formats describes the type codes 0xc4 to 0xdf: the kind, the width of the number after the
// code, and a constant to add to it (an extension's type byte and fixed size).
var formats = [...]struct {
	kind         kind
	width, extra uint8
}{
	{kindBytes, 1, 0}, {kindBytes, 2, 0}, {kindBytes, 4, 0},
	{kindExtension, 1, 1}, {kindExtension, 2, 1}, {kindExtension, 4, 1},
	{kindFloat, 4, 0}, {kindFloat, 8, 0},
	{kindUint, 1, 0}, {kindUint, 2, 0}, {kindUint, 4, 0}, {kindUint, 8, 0},
	{kindNegative, 1, 0}, {kindNegative, 2, 0}, {kindNegative, 4, 0}, {kindNegative, 8, 0},
	{kindExtension, 0, 2}, {kindExtension, 0, 3}, {kindExtension, 0, 5}, {kindExtension, 0, 9},
	{kindExtension, 0, 17},
	{kindString, 1, 0}, {kindString, 2, 0}, {kindString, 4, 0},
	{kindArray, 2, 0}, {kindArray, 4, 0}, {kindMap, 2, 0}, {kindMap, 4, 0},
}

// readToken returns the header at the start of data, and its size.
func readToken(data []byte) (token, int, error) {
	if len(data) == 0 {
		return token{}, 0, errTruncated
	}
	switch code := data[0]; {
	case code < 0x80:
		return token{kindUint, uint64(code)}, 1, nil
	case code < 0x90:
		return token{kindMap, uint64(code & 0x0f)}, 1, nil
	case code < 0xa0:
		return token{kindArray, uint64(code & 0x0f)}, 1, nil
	case code < 0xc0:
		return token{kindString, uint64(code & 0x1f)}, 1, nil
	case code >= 0xe0:
		return token{kindNegative, uint64(int8(code))}, 1, nil
	case code == 0xc0:
		return token{kindNil, 0}, 1, nil
	case code == 0xc1:
		return token{}, 0, fmt.Errorf("%w: reserved type byte 0xc1", ErrMalformed)
	case code < 0xc4:
		return token{kindBool, uint64(code & 1)}, 1, nil
	}

	format := formats[data[0]-0xc4]
	size := 1 + int(format.width)
	if len(data) < size {
		return token{}, 0, errTruncated
	}
	t := token{format.kind, uint64(format.extra)}
	switch format.width {
	case 1:
		t.number += uint64(data[1])
	case 2:
		t.number += uint64(binary.BigEndian.Uint16(data[1:]))
	case 4:
		t.number += uint64(binary.BigEndian.Uint32(data[1:]))
	case 8:
		t.number = binary.BigEndian.Uint64(data[1:])
	}
	switch {
	case t.kind == kindFloat && format.width == 4:
		t.number = math.Float64bits(float64(math.Float32frombits(uint32(t.number))))
	case t.kind == kindNegative:
		shift := 64 - 8*format.width
		signed := int64(t.number<<shift) >> shift
		if t.number = uint64(signed); signed >= 0 {
			t.kind = kindUint
		}
	}
	return t, size, nil
}
