package msgpack

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net"
	"reflect"
	"strings"
	"testing"
	"time"
)

func fromHex(t testing.TB, text string) []byte {
	t.Helper()
	data, err := hex.DecodeString(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func encode(t testing.TB, v any) []byte {
	t.Helper()
	data, err := AppendValue(nil, v)
	if err != nil {
		t.Fatalf("cannot encode %#v: %v", v, err)
	}
	return data
}

func nest(levels int) (v any) {
	for i := 0; i < levels; i++ {
		v = []any{v}
	}
	return v
}

func TestEncodings(t *testing.T) {
	type blob []byte
	for _, c := range []struct {
		value any
		want  string
	}{
		{nil, "c0"}, {true, "c3"}, {127, "7f"}, {128, "cc80"}, {256, "cd0100"},
		{65536, "ce00010000"}, {int64(1) << 32, "cf0000000100000000"},
		{uint64(math.MaxUint64), "cfffffffffffffffff"},
		{-32, "e0"}, {-33, "d0df"}, {-129, "d1ff7f"}, {-32769, "d2ffff7fff"},
		{int64(math.MinInt64), "d38000000000000000"},
		{2.0, "cb4000000000000000"}, {float32(0.1), "cb3fb999999999999a"},
		{json.Number("2"), "02"}, {json.Number("2.0"), "cb4000000000000000"},
		{"é\x00", "a3c3a900"},
		{[]byte{0xff}, "c401ff"}, {[]byte(nil), "c400"}, {blob{1}, "c40101"}, {&[]byte{1}, "c40101"},
		{[][]byte{{0xff}}, "91 a42f773d3d"},
		{json.RawMessage(`{"b": 18446744073709551615, "a": []}`), "82 a161 90 a162 cfffffffffffffffff"},
		{map[int]bool{2: true, 10: false}, "82 a23130 c2 a132 c3"},
	} {
		if got, want := encode(t, c.value), fromHex(t, c.want); string(got) != string(want) {
			t.Errorf("%#v: got %x, want %x", c.value, got, want)
		}
	}
}

func TestValuesWithoutJSONFormAreRejected(t *testing.T) {
	var pointerCycle any
	pointerCycle = &pointerCycle
	mapCycle := map[string]any{}
	mapCycle["self"] = mapCycle
	for want, value := range map[string]any{
		"a[1]: NaN":                map[string]any{"a": []float64{1, math.NaN()}},
		"-Inf":                     float32(math.Inf(-1)),
		`Name: string "\xff" is`:   struct{ Name string }{"\xff"},
		`string "\xed\xa0\x80"`:    map[string]int{"\xed\xa0\x80": 1},
		"has a NUL byte":           map[string]any{"a\x00": 1},
		"type chan int":            make(chan int),
		"key of type float64":      map[float64]int{1: 1},
		"does not fit in 64 bits":  new(big.Int).Lsh(big.NewInt(1), 64),
		"too large for a double":   json.Number("1e999"),
		"not a JSON number":        json.Number("true"),
		"not valid JSON":           json.RawMessage("1 2"),
		"nested too deeply":        nest(MaxValueDepth + 1),
		"the limit is 64 levels":   mapCycle,
		"check for a cycle":        pointerCycle,
		"too deeply: the limit is": []any{Raw(encode(t, nest(MaxValueDepth)))},
	} {
		data, err := AppendValue([]byte{1}, value)
		if err == nil || !strings.Contains(err.Error(), want) || len(data) != 1 {
			t.Errorf("want an error with %q, got %v and %d bytes", want, err, len(data))
		}
	}
}

func TestSizeLimit(t *testing.T) {
	if _, err := AppendValue(nil, make([]byte, MaxSize+1)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("bytes: got %v", err)
	}
	if _, err := AppendValue(nil, make([]struct{}, MaxSize+1)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("items: got %v", err)
	}
}

type (
	Left  struct{ Tie, Deep, Tagged int }
	Right struct {
		Tie   int
		Other int `json:"Tagged"`
	}
	hidden struct{ Promoted string }
	tree   struct{ Children []*tree }
	level  int

	everything struct {
		Left
		*Right
		hidden
		Deep     string
		Renamed  int    `json:"name" msgpack:"ignored"`
		Skipped  int    `json:"-"`
		Empty    string `json:",omitempty"`
		Quoted   int64  `json:",string"`
		QuotedAt *bool  `json:",string"`
		Bytes    []byte
		Array    [2]byte
		Nil      []int
		Time     time.Time
		Address  net.IP
		Big      *big.Int
		Levels   map[level]*level
		Tree     tree
		Raw      json.RawMessage
		Number   json.Number
		private  int
	}
)

func (l level) MarshalText() ([]byte, error) { return []byte(strings.Repeat("*", int(l))), nil }

func (l *level) UnmarshalText(text []byte) error {
	*l = level(len(text))
	return nil
}

func TestStructsFollowEncodingJSON(t *testing.T) {
	yes, three := true, level(3)
	for _, value := range []everything{{}, {
		Left: Left{1, 2, 3}, Right: &Right{4, 5}, hidden: hidden{"up"}, Deep: "top", Renamed: 6,
		Skipped: 7, Empty: "x", Quoted: math.MinInt64, QuotedAt: &yes, Bytes: []byte{0, 0xff},
		Array: [2]byte{8, 9}, Time: time.Date(2030, 1, 2, 3, 4, 5, 6, time.UTC),
		Address: net.IPv4(127, 0, 0, 1), Big: new(big.Int).SetUint64(math.MaxUint64),
		Levels: map[level]*level{1: &three, 2: nil}, Tree: tree{[]*tree{{}, nil}},
		Raw: json.RawMessage(`{"a":[1.5]}`), Number: "1.5", private: 10,
	}} {
		text, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		data := encode(t, value)
		var generic any
		if err := UnmarshalValue(data, &generic); err != nil {
			t.Fatal(err)
		}
		if string(encode(t, generic)) != string(encode(t, json.RawMessage(text))) {
			t.Errorf("encoded as %v, but encoding/json writes %s", generic, text)
		}

		var got, want everything
		if err := json.Unmarshal(text, &want); err != nil {
			t.Fatal(err)
		}
		if err := UnmarshalValue(data, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decoded as %+v (%v), but encoding/json reads %+v", got, err, want)
		}
	}
}

func TestOmitZero(t *testing.T) {
	value := struct {
		At time.Time `json:",omitzero"`
	}{time.Time{}.In(time.FixedZone("other", 0))}
	if got := encode(t, value); string(got) != "\x80" {
		t.Errorf("got %x", got)
	}
}

func TestDecoding(t *testing.T) {
	type person struct{ Name string }
	for _, c := range []struct {
		data string
		want any // A pointer to the expected value.
	}{
		{"d000", ptr[any](int64(0))},
		{"cfffffffffffffffff", ptr[any](uint64(math.MaxUint64))},
		{"ca3fc00000", ptr[any](1.5)},
		{"cb7ff0000000000000", ptr(math.Inf(1))},
		{"cb4000000000000000", ptr(int8(2))},
		{"cb43e0000000000000", ptr(uint64(1 << 63))},
		{"cb4000000000000000", ptr(json.Number("2.0"))},
		{"ff", ptr(-1.0)},
		{"a1ff", ptr("\xff")},
		{"a26869", ptr([]byte("hi"))},
		{"c4026869", ptr("hi")},
		{"91 c401ff", ptr[any]([]any{[]byte{0xff}})},
		{"91 c401ff", ptr([][]byte{{0xff}})},
		{"82 01c3 a161c2", ptr[any](map[any]any{int64(1): true, "a": false})},
		{"81 01c3", ptr(map[int]bool{1: true})},
		{"82 a178 d40100 a46e616d65 a141", &person{"A"}},
		{"93 010203", &[2]int{1, 2}},
	} {
		got := reflect.New(reflect.TypeOf(c.want).Elem()).Interface()
		if err := UnmarshalValue(fromHex(t, c.data), got); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s into %T: got %#v, %v", c.data, got, reflect.ValueOf(got).Elem(), err)
		}
	}
}

func ptr[T any](v T) *T { return &v }

func TestDecodingErrors(t *testing.T) {
	for _, c := range []struct {
		data   string
		target any
		want   string
	}{
		{"cc80", new(int8), "128 does not fit in int8"},
		{"ff", new(uint64), "-1 does not fit"},
		{"cf8000000000000000", new(int64), "does not fit"},
		{"cb3ff8000000000000", new(int), "1.5 does not fit"},
		{"cb43f0000000000000", new(uint64), "does not fit"},
		{"cb7ff8000000000000", new(int), "NaN does not fit"},
		{"cb7fe0000000000000", new(float32), "does not fit"},
		{"81 a141 91 a0", new(struct{ A []int }), "A[0]: cannot decode a string into int"},
		{"d40100", new(any), "extension"},
		{"81 9001", new(any), "map key"},
		{"01", 1, "pass a non-nil pointer"},
		{"0101", new(int), "trailing"},
		{"c1", new(any), "reserved"},
		{"ddffffffff", new([]int), "unexpected end"},
		{"dbffffffff", new(string), "unexpected end"},
		{strings.Repeat("91", 100000) + "c0", new(any), "too deeply"},
		{strings.Repeat("91", 100000) + "c0", new(json.RawMessage), "too deeply"},
	} {
		err := UnmarshalValue(fromHex(t, c.data), c.target)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.30s into %T: want an error with %q, got %v", c.data, c.target, c.want, err)
		}
	}
}

func TestProtocolStructs(t *testing.T) {
	type request struct {
		Delay  *int64 `msgpack:"d,omitempty"`
		Unset  int64  `msgpack:"u,omitempty"`
		Value  any    `msgpack:"v,omitempty"`
		Nested any    `msgpack:"n,omitempty"`
		Zero   any    `msgpack:"z,omitempty"`
	}
	data, count, err := AppendFields([]byte{0xaa},
		&request{Delay: new(int64), Value: []byte{1}, Nested: []any{[]byte{1}}, Zero: 0})
	want := fromHex(t, "aa a16400 a176c40101 a16e91a441513d3d a17a00")
	if err != nil || count != 4 || string(data) != string(want) {
		t.Errorf("got %x, %d fields, %v", data, count, err)
	}
	if _, err := Marshal(request{Value: nest(MaxValueDepth)}); err != nil {
		t.Errorf("the envelope counts toward the depth of the value: %v", err)
	}

	// A map of fields can have bytes at any level, because the codec cannot tell where values start.
	data, err = Marshal(map[string]any{"m": []any{map[string]any{"v": []byte{1}}}})
	if got := Lookup(data, "m"); err != nil || string(got) != string(fromHex(t, "91 81 a176 c40101")) {
		t.Errorf("got %x, %v", got, err)
	}
}
