package msgpack

import "fmt"

// Decoder reads the objects of an encoded message one at a time.
type Decoder struct {
	rest  []byte
	depth int
	user  bool // Inside a user value.
	// shareFrom is the size from which a raw object shares the input's memory. 0: never.
	shareFrom int
}

// NewDecoder returns a Decoder at the start of data.
func NewDecoder(data []byte) *Decoder { return &Decoder{rest: data} }

// Rest returns the bytes that have not been read. They share memory with the input.
func (d *Decoder) Rest() []byte { return d.rest }

// next consumes a header and its payload, if it has one.
func (d *Decoder) next() (token, []byte, error) {
	t, size, err := readToken(d.rest)
	if err != nil {
		return t, nil, err
	}
	rest := d.rest[size:]
	var payload []byte
	if t.hasPayload() {
		if t.number > uint64(len(rest)) {
			return t, nil, errTruncated
		}
		payload, rest = rest[:t.number:t.number], rest[t.number:]
	} else if t.children() > uint64(len(rest)) {
		return t, nil, errTruncated
	}
	d.rest = rest
	return t, payload, nil
}

func (d *Decoder) expect(want kind) (uint64, []byte, error) {
	t, payload, err := d.next()
	if err == nil && t.kind != want {
		return 0, nil, fmt.Errorf("expected %s, got %s", want, t.kind)
	}
	return t.number, payload, err
}

// enter counts a level of nesting. The caller decrements d.depth afterwards.
func (d *Decoder) enter() error {
	if d.depth++; d.depth > MaxDepth {
		return tooDeep(MaxDepth)
	}
	return nil
}

// Nil consumes the next object if it is nil, and reports whether it was.
func (d *Decoder) Nil() bool {
	if len(d.rest) == 0 || d.rest[0] != 0xc0 {
		return false
	}
	d.rest = d.rest[1:]
	return true
}

// Uint reads a non-negative integer.
func (d *Decoder) Uint() (uint64, error) {
	number, _, err := d.expect(kindUint)
	return number, err
}

// Text reads a string. The result shares memory with the input.
func (d *Decoder) Text() ([]byte, error) {
	_, payload, err := d.expect(kindString)
	return payload, err
}

// Bytes reads binary data. The result shares memory with the input.
func (d *Decoder) Bytes() ([]byte, error) {
	_, payload, err := d.expect(kindBytes)
	return payload, err
}

// ArrayHeader reads the length of an array.
func (d *Decoder) ArrayHeader() (int, error) {
	count, _, err := d.expect(kindArray)
	return int(count), err
}

// MapHeader reads the number of entries of a map.
func (d *Decoder) MapHeader() (int, error) {
	count, _, err := d.expect(kindMap)
	return int(count), err
}

// Raw skips one object and returns its encoding, which shares memory with the input.
func (d *Decoder) Raw() ([]byte, error) {
	start := d.rest
	for owed := uint64(1); owed > 0; owed-- {
		t, _, err := d.next()
		if err != nil {
			return nil, err
		}
		owed += t.children()
	}
	size := len(start) - len(d.rest)
	return start[:size:size], nil
}

// Lookup returns the encoded value of key in an encoded map, or nil if there is none. The result
// shares memory with data.
func Lookup(data []byte, key string) []byte {
	d := Decoder{rest: data}
	count, err := d.MapHeader()
	for ; err == nil && count > 0; count-- {
		var name, value []byte
		if name, err = d.Text(); err != nil {
			break
		}
		if value, err = d.Raw(); string(name) == key {
			return value
		}
	}
	return nil
}
