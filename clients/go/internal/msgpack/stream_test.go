package msgpack

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math"
	"math/rand"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
)

// randomSize prefers the sizes at which the encoding changes.
func randomSize(r *rand.Rand, sizes ...int) int { return sizes[r.Intn(len(sizes))] + r.Intn(2) }

// randomValue returns a value in the form that decoding into any produces.
func randomValue(r *rand.Rand, depth int) any {
	kinds := 8
	if depth == 0 {
		kinds = 6
	}
	switch r.Intn(kinds) {
	case 0:
		return []any{nil, true, false}[r.Intn(3)]
	case 1:
		return int64(r.Uint64()) >> r.Intn(64)
	case 2:
		return r.Uint64() | 1<<63
	case 3:
		return math.Ldexp(float64(r.Int63n(2001)-1000), r.Intn(200)-100)
	case 4:
		return strings.Repeat("x", randomSize(r, 0, 31, 255))
	case 5:
		return string([]rune{rune(r.Intn(0x80)), rune(r.Intn(0x110000))})
	case 6:
		items := make([]any, randomSize(r, 0, 2, 15))
		for i := range items {
			items[i] = randomValue(r, depth-1)
		}
		return items
	}
	entries := map[string]any{}
	for i := randomSize(r, 0, 2, 15); i > 0; i-- {
		entries[string(rune('a'+i))] = randomValue(r, depth-1)
	}
	return entries
}

func TestRandomValuesSurviveEveryPath(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	values := []any{strings.Repeat("x", 65535), strings.Repeat("x", 65536), make([]any, 65536),
		nest(MaxValueDepth)}
	for len(values) < 150 {
		values = append(values, randomValue(r, 3))
	}
	var stream []byte
	for _, value := range values {
		stream = append(stream, encode(t, value)...)
	}
	reader := NewReader(&choppedReader{stream, r}, MaxSize)
	for i, want := range values {
		data, err := reader.Next()
		if err != nil {
			t.Fatalf("value %d: %v", i, err)
		}
		var got any
		if err := UnmarshalValue(data, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("value %d: got %v (%v), want %v", i, got, err, want)
		}
		text, err := ToJSON(data)
		if err != nil || !bytes.Equal(encode(t, json.RawMessage(text)), data) {
			t.Fatalf("value %d changed on its way through the JSON text %s (%v)", i, text, err)
		}
		if err := UnmarshalValue(data[:r.Intn(len(data))], &got); !errors.Is(err, ErrMalformed) {
			t.Fatalf("value %d, truncated: got %v", i, err)
		}
	}
	if _, err := reader.Next(); err != io.EOF {
		t.Fatalf("at the end: got %v", err)
	}
}

type choppedReader struct {
	data []byte
	r    *rand.Rand
}

func (c *choppedReader) Read(buffer []byte) (int, error) {
	if len(c.data) == 0 {
		return 0, io.EOF
	}
	count := copy(buffer[:1+c.r.Intn(len(buffer))>>c.r.Intn(16)], c.data)
	c.data = c.data[count:]
	return count, nil
}

func TestReaderRejectsHeadersWithoutWaitingForData(t *testing.T) {
	for text, want := range map[string]error{
		"dd0fffffff":                     ErrTooLarge,
		"de0200":                         ErrTooLarge,
		"91c6ffffffff":                   ErrTooLarge,
		"c1":                             ErrMalformed,
		"92a161":                         io.ErrUnexpectedEOF,
		strings.Repeat("91", MaxDepth+1): ErrTooDeep,
	} {
		_, err := NewReader(bytes.NewReader(fromHex(t, text)), 1024).Next()
		if !errors.Is(err, want) {
			t.Errorf("%.20s: got %v, want %v", text, err, want)
		}
	}
}

func TestReaderSkipsAnOversizedMessage(t *testing.T) {
	large := encode(t, []any{1, 7, strings.Repeat("x", 3*readBufferSize), []any{1.5, "y"}})
	reader := NewReader(iotest.HalfReader(bytes.NewReader(append(large, 42))), 1024)
	if _, err := reader.Next(); !errors.Is(err, ErrTooLarge) {
		t.Fatal(err)
	}
	if head, err := reader.Skip(); err != nil || !bytes.Equal(head, large[:32]) {
		t.Fatalf("got %x, %v", head, err)
	}
	if next, err := reader.Next(); err != nil || string(next) != "*" || len(reader.buffer) != readBufferSize {
		t.Fatalf("got %x, %v, with a buffer of %d bytes", next, err, len(reader.buffer))
	}
}

func TestReaderResumesAfterATimeout(t *testing.T) {
	data := encode(t, []any{1000, "text"})
	reader := NewReader(iotest.TimeoutReader(iotest.OneByteReader(bytes.NewReader(data))), 1024)
	if _, err := reader.Next(); err != iotest.ErrTimeout {
		t.Fatal(err)
	}
	if got, err := reader.Next(); err != nil || !bytes.Equal(got, data) {
		t.Fatalf("got %x, %v", got, err)
	}
}

// FuzzDecode checks that no input causes a panic, and that all ways of reading it agree.
func FuzzDecode(f *testing.F) {
	r := rand.New(rand.NewSource(2))
	for i := 0; i < 10; i++ {
		f.Add(encode(f, randomValue(r, 1)))
	}
	f.Add(encode(f, everything{Right: &Right{}, Levels: map[level]*level{1: nil}}))
	f.Add(fromHex(f, "83 01 d40100 c40161 c70100ff a0 ca7fc00000"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = UnmarshalValue(data, new(everything))
		var value any
		decodeErr := UnmarshalValue(data, &value)
		text, jsonErr := ToJSON(data)
		if _, err := Depth(data); err != nil {
			if decodeErr == nil || jsonErr == nil {
				t.Fatalf("decoded although it is invalid: %v", err)
			}
			return
		}
		if jsonErr == nil && !json.Valid(text) {
			t.Fatalf("invalid JSON %q", text)
		}
		framed, err := NewReader(iotest.OneByteReader(bytes.NewReader(data)), MaxSize).Next()
		if err != nil || !bytes.Equal(framed, data) {
			t.Fatalf("Next: got %x, %v", framed, err)
		}
		if raw, err := NewDecoder(data).Raw(); err != nil || !bytes.Equal(raw, data) {
			t.Fatalf("Raw: got %x, %v", raw, err)
		}
		if encoded, err := Marshal(value); decodeErr == nil && err == nil {
			var again any
			if err := Unmarshal(encoded, &again); err != nil || !reflect.DeepEqual(again, value) {
				t.Fatalf("%#v became %#v, %v", value, again, err)
			}
		}
	})
}

func BenchmarkRoundTrip(b *testing.B) {
	type request struct {
		Topic string `msgpack:"topic"`
		Data  any    `msgpack:"data,omitempty"`
		Delay int64  `msgpack:"delay_ms,omitempty"`
	}
	type response struct {
		Topic string `msgpack:"topic"`
		Data  Raw    `msgpack:"data"`
	}
	in := &request{Topic: "mail", Data: map[string]any{"to": "ada", "id": 42}}
	var buffer []byte
	b.ReportAllocs()
	for i := 0; i < b.N; i++ {
		var out response
		buffer, _ = Append(buffer[:0], in)
		if err := Unmarshal(buffer, &out); err != nil {
			b.Fatal(err)
		}
	}
}
