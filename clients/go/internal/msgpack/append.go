package msgpack

import (
	"encoding/binary"
	"math"
)

// AppendNil appends nil.
func AppendNil(dst []byte) []byte { return append(dst, 0xc0) }

// AppendBool appends a boolean.
func AppendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 0xc3)
	}
	return append(dst, 0xc2)
}

// AppendUint appends an integer in its shortest form.
func AppendUint(dst []byte, v uint64) []byte {
	switch {
	case v < 0x80:
		return append(dst, byte(v))
	case v <= math.MaxUint8:
		return append(dst, 0xcc, byte(v))
	case v <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(dst, 0xcd), uint16(v))
	case v <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, 0xce), uint32(v))
	}
	return binary.BigEndian.AppendUint64(append(dst, 0xcf), v)
}

// AppendInt appends an integer in its shortest form.
func AppendInt(dst []byte, v int64) []byte {
	switch {
	case v >= 0:
		return AppendUint(dst, uint64(v))
	case v >= -32:
		return append(dst, byte(v))
	case v >= math.MinInt8:
		return append(dst, 0xd0, byte(v))
	case v >= math.MinInt16:
		return binary.BigEndian.AppendUint16(append(dst, 0xd1), uint16(v))
	case v >= math.MinInt32:
		return binary.BigEndian.AppendUint32(append(dst, 0xd2), uint32(v))
	}
	return binary.BigEndian.AppendUint64(append(dst, 0xd3), uint64(v))
}

// AppendFloat appends a double, even if it is a whole number.
func AppendFloat(dst []byte, v float64) []byte {
	return binary.BigEndian.AppendUint64(append(dst, 0xcb), math.Float64bits(v))
}

// AppendString appends a string. It does not check that the string is UTF-8.
func AppendString(dst []byte, v string) []byte {
	switch size := len(v); {
	case size < 32:
		dst = append(dst, 0xa0|byte(size))
	case size <= math.MaxUint8:
		dst = append(dst, 0xd9, byte(size))
	default:
		dst = appendLength(dst, 0xda, size)
	}
	return append(dst, v...)
}

// AppendBytes appends binary data.
func AppendBytes(dst, v []byte) []byte {
	if len(v) <= math.MaxUint8 {
		return append(append(dst, 0xc4, byte(len(v))), v...)
	}
	return append(appendLength(dst, 0xc5, len(v)), v...)
}

// AppendArrayHeader starts an array of count items.
func AppendArrayHeader(dst []byte, count int) []byte {
	if count < 16 {
		return append(dst, 0x90|byte(count))
	}
	return appendLength(dst, 0xdc, count)
}

// AppendMapHeader starts a map of count entries.
func AppendMapHeader(dst []byte, count int) []byte {
	if count < 16 {
		return append(dst, 0x80|byte(count))
	}
	return appendLength(dst, 0xde, count)
}

// appendLength relies on each 32-bit type code following its 16-bit one.
func appendLength(dst []byte, code16 byte, length int) []byte {
	if length <= math.MaxUint16 {
		return binary.BigEndian.AppendUint16(append(dst, code16), uint16(length))
	}
	return binary.BigEndian.AppendUint32(append(dst, code16+1), uint32(length))
}
