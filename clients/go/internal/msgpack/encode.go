package msgpack

import (
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"
)

// maxIndirections stops cycles that consist only of pointers and interfaces.
const maxIndirections = 1000

// Marshal returns the encoding of a protocol struct, or of maps, slices and scalars.
func Marshal(v any) ([]byte, error) { return Append(nil, v) }

// Append appends what Marshal returns. On error it returns dst unchanged.
func Append(dst []byte, v any) ([]byte, error) {
	e := encoder{out: dst, start: len(dst), maxDepth: MaxDepth}
	return e.result(dst, e.dynamic(v))
}

// AppendValue appends a user value. On error it returns dst unchanged.
func AppendValue(dst []byte, v any) ([]byte, error) {
	e := encoder{out: dst, start: len(dst)}
	return e.result(dst, e.userValue(v))
}

// AppendFields appends the entries of a struct or map without a map header, so that the caller
// can add more. It returns their number. A nil v has none.
func AppendFields(dst []byte, v any) ([]byte, int, error) {
	out, err := Append(dst, v)
	if err != nil {
		return dst, 0, err
	}
	t, size, _ := readToken(out[len(dst):])
	if t.kind != kindMap && t.kind != kindNil {
		return dst, 0, fmt.Errorf("fields must be a struct or a map, got %T", v)
	}
	return append(out[:len(dst)], out[len(dst)+size:]...), int(t.number), nil
}

type encoder struct {
	out          []byte
	start        int
	depth        int
	maxDepth     int
	indirections int
	user         bool // Inside a user value.
}

func (e *encoder) result(original []byte, err error) ([]byte, error) {
	if err == nil {
		err = e.reserve(0)
	}
	if err != nil {
		return original, err
	}
	return e.out, nil
}

func (e *encoder) reserve(size int) error {
	if size > MaxSize-(len(e.out)-e.start) {
		return tooLarge(MaxSize)
	}
	return nil
}

// enter starts a container of count items. The caller decrements e.depth afterwards.
func (e *encoder) enter(count int) error {
	if e.depth++; e.depth > e.maxDepth {
		return tooDeep(MaxValueDepth)
	}
	return e.reserve(count)
}

// userValue encodes a whole user value. Only here is a byte slice binary.
func (e *encoder) userValue(v any) error {
	if data, ok := asBytes(v); ok {
		return e.binary(data)
	}
	user, maxDepth := e.user, e.maxDepth
	e.user, e.maxDepth = true, e.depth+MaxValueDepth
	err := e.dynamic(v)
	e.user, e.maxDepth = user, maxDepth
	return err
}

func asBytes(v any) ([]byte, bool) {
	value := reflect.Indirect(reflect.ValueOf(v))
	if value.Kind() != reflect.Slice {
		return nil, false
	}
	if p := planOf(value.Type()); !p.isBytes || p.hookOf(value) != noHook {
		return nil, false
	}
	return value.Bytes(), true
}

func (p *plan) hookOf(v reflect.Value) hook {
	switch {
	case p.marshalPointer == noHook || !v.CanInterface():
		return noHook
	case v.CanAddr():
		return p.marshalPointer
	}
	return p.marshal
}

// dynamic handles the most common types without reflection.
func (e *encoder) dynamic(v any) error {
	switch v := v.(type) {
	case nil:
		e.out = AppendNil(e.out)
	case string:
		return e.text(v)
	case int:
		e.out = AppendInt(e.out, int64(v))
	case int64:
		e.out = AppendInt(e.out, v)
	case float64:
		return e.float(v)
	case map[string]any:
		return e.object(v)
	default:
		value := reflect.ValueOf(v)
		return e.value(value, planOf(value.Type()))
	}
	return nil
}

func (e *encoder) value(v reflect.Value, p *plan) error {
	if h := p.hookOf(v); h != noHook {
		return e.hooked(v, h)
	}
	switch v.Kind() {
	case reflect.Bool:
		e.out = AppendBool(e.out, v.Bool())
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		e.out = AppendInt(e.out, v.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		e.out = AppendUint(e.out, v.Uint())
	case reflect.Float32:
		// Widening by the shortest decimal form keeps 0.1 from becoming 0.10000000149.
		widened, _ := strconv.ParseFloat(strconv.FormatFloat(v.Float(), 'g', -1, 32), 64)
		return e.float(widened)
	case reflect.Float64:
		return e.float(v.Float())
	case reflect.String:
		if v.Type() == numberType {
			return e.number(v.String())
		}
		return e.text(v.String())
	case reflect.Pointer, reflect.Interface:
		return e.indirect(v, p)
	case reflect.Slice, reflect.Array:
		return e.list(v, p)
	case reflect.Map:
		return e.mapping(v, p)
	case reflect.Struct:
		return e.structure(v, p)
	default:
		return fmt.Errorf("cannot encode a value of type %s", v.Type())
	}
	return nil
}

func (e *encoder) text(v string) error {
	if err := e.reserve(len(v)); err != nil {
		return err
	}
	if !utf8.ValidString(v) {
		return fmt.Errorf("string %.40q is not valid UTF-8; send binary data as []byte", v)
	}
	e.out = AppendString(e.out, v)
	return nil
}

func (e *encoder) key(v string) error {
	if strings.IndexByte(v, 0) >= 0 {
		return fmt.Errorf("map key %.40q has a NUL byte, which a node cannot convert to JSON", v)
	}
	return e.text(v)
}

func (e *encoder) binary(v []byte) error {
	if err := e.reserve(len(v)); err != nil {
		return err
	}
	if e.user {
		e.out = AppendString(e.out, base64.StdEncoding.EncodeToString(v))
	} else {
		e.out = AppendBytes(e.out, v)
	}
	return nil
}

func (e *encoder) float(v float64) error {
	if math.IsNaN(v) || math.IsInf(v, 0) {
		return fmt.Errorf("%v has no JSON form; send it as a string", v)
	}
	e.out = AppendFloat(e.out, v)
	return nil
}

func (e *encoder) indirect(v reflect.Value, p *plan) (err error) {
	if e.indirections++; e.indirections > maxIndirections {
		return tooDeep(MaxValueDepth)
	}
	switch {
	case v.IsNil():
		e.out = AppendNil(e.out)
	case v.Kind() == reflect.Interface:
		err = e.dynamic(v.Interface())
	default:
		err = e.value(v.Elem(), p.elem)
	}
	e.indirections--
	return err
}

func (e *encoder) hooked(v reflect.Value, h hook) error {
	if v.CanAddr() {
		v = v.Addr()
	}
	switch h {
	case rawHook:
		return e.raw(v.Interface().(RawMarshaler).RawMsgpack())
	case jsonHook:
		text, err := v.Interface().(json.Marshaler).MarshalJSON()
		if err != nil {
			return fmt.Errorf("%s.MarshalJSON: %w", v.Type(), err)
		}
		return e.json(text)
	}
	text, err := v.Interface().(encoding.TextMarshaler).MarshalText()
	if err != nil {
		return fmt.Errorf("%s.MarshalText: %w", v.Type(), err)
	}
	return e.text(string(text))
}

func (e *encoder) raw(data []byte) error {
	if len(data) == 0 {
		e.out = AppendNil(e.out)
		return nil
	}
	depth, err := Depth(data)
	if err != nil {
		return err
	}
	if e.depth+depth > e.maxDepth {
		return tooDeep(MaxValueDepth)
	}
	e.out = append(e.out, data...)
	return e.reserve(0)
}

func (e *encoder) list(v reflect.Value, p *plan) error {
	if v.Kind() == reflect.Slice && v.IsNil() && (e.user || !p.isBytes) {
		e.out = AppendNil(e.out)
		return nil
	}
	if p.isBytes {
		return e.binary(v.Bytes())
	}
	if err := e.enter(v.Len()); err != nil {
		return err
	}
	e.out = AppendArrayHeader(e.out, v.Len())
	for i := 0; i < v.Len(); i++ {
		if err := e.value(v.Index(i), p.elem); err != nil {
			return atIndex(i, err)
		}
	}
	e.depth--
	return nil
}

// object sorts the keys, as mapping does, so that equal values have equal encodings.
func (e *encoder) object(v map[string]any) error {
	if v == nil {
		e.out = AppendNil(e.out)
		return nil
	}
	if err := e.enter(len(v)); err != nil {
		return err
	}
	keys := make([]string, 0, len(v))
	for key := range v {
		keys = append(keys, key)
	}
	sort.Strings(keys)
	e.out = AppendMapHeader(e.out, len(keys))
	for _, key := range keys {
		if err := e.key(key); err != nil {
			return err
		}
		if err := e.dynamic(v[key]); err != nil {
			return atKey(key, err)
		}
	}
	e.depth--
	return nil
}

func (e *encoder) mapping(v reflect.Value, p *plan) error {
	if v.IsNil() {
		e.out = AppendNil(e.out)
		return nil
	}
	if err := e.enter(v.Len()); err != nil {
		return err
	}
	type entry struct {
		key   string
		value reflect.Value
	}
	entries := make([]entry, 0, v.Len())
	for each := v.MapRange(); each.Next(); {
		key, err := formatKey(each.Key())
		if err != nil {
			return err
		}
		entries = append(entries, entry{key, each.Value()})
	}
	sort.Slice(entries, func(i, j int) bool { return entries[i].key < entries[j].key })
	e.out = AppendMapHeader(e.out, len(entries))
	for _, each := range entries {
		if err := e.key(each.key); err != nil {
			return err
		}
		if err := e.value(each.value, p.elem); err != nil {
			return atKey(each.key, err)
		}
	}
	e.depth--
	return nil
}

func formatKey(key reflect.Value) (string, error) {
	if key.Kind() == reflect.String {
		return key.String(), nil
	}
	if marshaler, ok := key.Interface().(encoding.TextMarshaler); ok {
		if key.Kind() == reflect.Pointer && key.IsNil() {
			return "", nil
		}
		text, err := marshaler.MarshalText()
		return string(text), err
	}
	switch {
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10), nil
	case key.CanUint():
		return strconv.FormatUint(key.Uint(), 10), nil
	}
	return "", fmt.Errorf("cannot encode a map key of type %s; use strings or integers", key.Type())
}

func (e *encoder) structure(v reflect.Value, p *plan) error {
	fields, wasUser := p.protocol, e.user
	if e.user || fields == nil {
		fields, e.user = p.user, true
	}
	if e.user && p.isOpaque {
		return fmt.Errorf("%s has no exported fields; capitalize their names, or implement json.Marshaler",
			v.Type())
	}
	if err := e.enter(0); err != nil {
		return err
	}
	header, count := len(e.out), 0
	e.out = append(e.out, 0)
	for _, f := range fields.list {
		value, ok := f.valueIn(v)
		if !ok {
			continue
		}
		count++
		e.out = append(e.out, f.key...)
		if err := e.field(value, f); err != nil {
			return atKey(f.name, err)
		}
	}
	if count < 16 {
		e.out[header] = 0x80 | byte(count)
	} else {
		wide := AppendMapHeader(nil, count)
		e.out = append(e.out, wide[1:]...)
		copy(e.out[header+len(wide):], e.out[header+1:])
		copy(e.out[header:], wide)
	}
	e.depth--
	e.user = wasUser
	return nil
}

func (e *encoder) field(v reflect.Value, f *field) error {
	if !e.user && v.Kind() == reflect.Interface {
		return e.userValue(v.Interface())
	}
	if f.quoted {
		return e.quoted(v, f.plan)
	}
	return e.value(v, f.plan)
}
