package msgpack

import (
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
)

// maxPreallocation limits the items allocated on the word of a header.
const maxPreallocation = 1024

// Unmarshal decodes one object into the variable that target points to. Unknown fields are
// ignored.
func Unmarshal(data []byte, target any) error {
	d := Decoder{rest: data}
	if err := d.Decode(target); err != nil {
		return err
	}
	return checkEnd(d.rest)
}

// UnmarshalOwned is Unmarshal for data that nothing else changes or keeps. A raw object that fills
// most of it is not copied. Smaller ones are, so that none keeps much more than itself alive.
func UnmarshalOwned(data []byte, target any) error {
	d := Decoder{rest: data, shareFrom: len(data) - len(data)/8}
	if err := d.Decode(target); err != nil {
		return err
	}
	return checkEnd(d.rest)
}

// UnmarshalValue decodes a user value. A string and bytes are interchangeable at the top level.
func UnmarshalValue(data []byte, target any) error {
	d := Decoder{rest: data, user: true}
	if v := reflect.ValueOf(target); v.Kind() == reflect.Pointer && !v.IsNil() {
		if p := planOf(v.Type()).elem; p.isBytes && p.unmarshal == noHook {
			if text, err := d.Text(); err == nil {
				v.Elem().SetBytes(clone(text))
				return checkEnd(d.rest)
			}
			d.rest = data
		}
	}
	if err := d.Decode(target); err != nil {
		return err
	}
	return checkEnd(d.rest)
}

// Decode reads the next object as Unmarshal does.
func (d *Decoder) Decode(target any) error {
	v := reflect.ValueOf(target)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return fmt.Errorf("cannot decode into %T; pass a non-nil pointer", target)
	}
	return d.value(v.Elem(), planOf(v.Type()).elem)
}

func clone(data []byte) []byte { return append([]byte{}, data...) }

func mismatch(t token, v reflect.Value) error {
	return fmt.Errorf("cannot decode %s into %s", t.kind, v.Type())
}

func (d *Decoder) value(v reflect.Value, p *plan) error {
	if p.unmarshal != noHook && v.CanInterface() {
		return d.hooked(v, p.unmarshal)
	}
	if d.Nil() {
		switch v.Kind() {
		case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice:
			if v.CanSet() {
				v.Set(reflect.Zero(v.Type()))
			}
		}
		return nil
	}
	switch v.Kind() {
	case reflect.Pointer:
		target, err := allocate(v)
		if err != nil {
			return err
		}
		return d.value(target, p.elem)
	case reflect.Interface:
		return d.iface(v)
	}

	t, payload, err := d.next()
	switch {
	case err != nil:
		return err
	case t.kind < kindArray:
		return setScalar(v, p, t, payload)
	}
	if err := d.enter(); err != nil {
		return err
	}
	switch {
	case t.kind == kindArray && (v.Kind() == reflect.Slice || v.Kind() == reflect.Array):
		err = d.list(v, p, int(t.number))
	case t.kind == kindMap && v.Kind() == reflect.Map:
		err = d.mapping(v, p, int(t.number))
	case t.kind == kindMap && v.Kind() == reflect.Struct:
		err = d.structure(v, p, int(t.number))
	default:
		err = mismatch(t, v)
	}
	d.depth--
	return err
}

func allocate(pointer reflect.Value) (reflect.Value, error) {
	if pointer.IsNil() {
		if !pointer.CanSet() {
			return pointer, fmt.Errorf("cannot set the unexported embedded pointer %s", pointer.Type())
		}
		pointer.Set(reflect.New(pointer.Type().Elem()))
	}
	return pointer.Elem(), nil
}

// iface decodes into the variable that the interface points to, or else replaces its content.
func (d *Decoder) iface(v reflect.Value) error {
	held := v.Elem()
	if held.Kind() == reflect.Pointer && !held.IsNil() && held.Elem().Kind() != reflect.Interface {
		if err := d.enter(); err != nil {
			return err
		}
		defer func() { d.depth-- }()
		return d.value(held.Elem(), planOf(held.Type()).elem)
	}
	if v.NumMethod() > 0 {
		return fmt.Errorf("cannot decode into the interface %s", v.Type())
	}
	decoded, err := d.dynamic()
	if err == nil {
		v.Set(reflect.ValueOf(decoded))
	}
	return err
}

func (d *Decoder) hooked(v reflect.Value, h hook) error {
	target := v.Addr().Interface()
	if h == textHook {
		if d.Nil() {
			if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
				v.Set(reflect.Zero(v.Type()))
			}
			return nil
		}
		text, err := d.Text()
		if err != nil {
			return err
		}
		return target.(encoding.TextUnmarshaler).UnmarshalText(clone(text))
	}
	if h == jsonHook {
		text, err := d.appendJSON(nil)
		if err != nil {
			return err
		}
		return target.(json.Unmarshaler).UnmarshalJSON(text)
	}
	data, err := d.Raw()
	if err != nil {
		return err
	}
	if d.shareFrom == 0 || len(data) < d.shareFrom {
		data = clone(data)
	}
	target.(RawUnmarshaler).SetRawMsgpack(data[:len(data):len(data)])
	return nil
}

func setScalar(v reflect.Value, p *plan, t token, payload []byte) error {
	isText := t.kind == kindString || t.kind == kindBytes
	switch {
	case t.kind == kindBool && v.Kind() == reflect.Bool:
		v.SetBool(t.number == 1)
	case t.kind >= kindUint && t.kind <= kindFloat:
		return setNumber(v, t)
	case isText && v.Kind() == reflect.String:
		v.SetString(string(payload))
	case t.kind == kindBytes && p.isBytes:
		v.SetBytes(clone(payload))
	case t.kind == kindString && p.isBytes:
		data, err := base64.StdEncoding.DecodeString(string(payload))
		if err != nil {
			return fmt.Errorf("cannot decode string %.40q into %s: not base64", payload, v.Type())
		}
		v.SetBytes(data)
	default:
		return mismatch(t, v)
	}
	return nil
}

// setNumber accepts a whole float for an integer, because some languages have one number type.
func setNumber(v reflect.Value, t token) error {
	integer, isInteger := asInteger(t)
	isNegative := integer.kind == kindNegative
	switch {
	case v.CanInt():
		signed := int64(integer.number)
		if isInteger && isNegative == (signed < 0) && !v.OverflowInt(signed) {
			v.SetInt(signed)
			return nil
		}
	case v.CanUint():
		if isInteger && !isNegative && !v.OverflowUint(integer.number) {
			v.SetUint(integer.number)
			return nil
		}
	case v.CanFloat():
		float := asFloat(t)
		if v.Kind() == reflect.Float32 && !math.IsInf(float64(float32(float)), 0) {
			float = float64(float32(float)) // The decimal form of MaxFloat32 is slightly above it.
		}
		if !v.OverflowFloat(float) {
			v.SetFloat(float)
			return nil
		}
	case v.Type() == numberType:
		text, err := formatNumber(t)
		v.SetString(text)
		return err
	default:
		return mismatch(t, v)
	}
	return fmt.Errorf("number %v does not fit in %s", scalar(t, nil), v.Type())
}

func asInteger(t token) (token, bool) {
	if t.kind != kindFloat {
		return t, true
	}
	v := math.Float64frombits(t.number)
	switch {
	case v != math.Trunc(v) || v < -(1<<63) || v >= 1<<64:
		return t, false
	case v < 0:
		return token{kindNegative, uint64(int64(v))}, true
	}
	return token{kindUint, uint64(v)}, true
}

func asFloat(t token) float64 {
	switch t.kind {
	case kindUint:
		return float64(t.number)
	case kindNegative:
		return float64(int64(t.number))
	}
	return math.Float64frombits(t.number)
}

func preallocation(count int) int {
	if count > maxPreallocation {
		return maxPreallocation
	}
	return count
}

func (d *Decoder) list(v reflect.Value, p *plan, count int) error {
	zero := reflect.Zero(v.Type().Elem())
	if v.Kind() == reflect.Slice {
		size := preallocation(count)
		v.Set(reflect.MakeSlice(v.Type(), size, size))
	}
	for i := count; i < v.Len(); i++ {
		v.Index(i).Set(zero)
	}
	for i := 0; i < count; i++ {
		if i >= v.Len() && v.Kind() == reflect.Slice {
			v.Set(reflect.Append(v, zero))
		}
		var err error
		if i < v.Len() {
			err = d.value(v.Index(i), p.elem)
		} else {
			_, err = d.Raw()
		}
		if err != nil {
			return atIndex(i, err)
		}
	}
	return nil
}

// key reads a map key as text.
func (d *Decoder) key() ([]byte, error) {
	t, payload, err := d.next()
	switch {
	case err != nil || t.kind == kindString:
		return payload, err
	case t.kind == kindUint || t.kind == kindNegative:
		text, err := formatNumber(t)
		return []byte(text), err
	}
	return nil, fmt.Errorf("a map key is %s; expected a string or an integer", t.kind)
}

func (d *Decoder) mapping(v reflect.Value, p *plan, count int) error {
	if v.IsNil() {
		v.Set(reflect.MakeMapWithSize(v.Type(), preallocation(count)))
	}
	for i := 0; i < count; i++ {
		text, err := d.key()
		if err != nil {
			return err
		}
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		if err := parseKey(key, string(text)); err != nil {
			return err
		}
		if err := d.value(value, p.elem); err != nil {
			return atKey(string(text), err)
		}
		v.SetMapIndex(key, value)
	}
	return nil
}

func parseKey(key reflect.Value, text string) error {
	if unmarshaler, ok := key.Addr().Interface().(encoding.TextUnmarshaler); ok {
		return unmarshaler.UnmarshalText([]byte(text))
	}
	switch {
	case key.Kind() == reflect.String:
		key.SetString(text)
		return nil
	case key.CanInt():
		if v, err := strconv.ParseInt(text, 10, key.Type().Bits()); err == nil {
			key.SetInt(v)
			return nil
		}
	case key.CanUint():
		if v, err := strconv.ParseUint(text, 10, key.Type().Bits()); err == nil {
			key.SetUint(v)
			return nil
		}
	}
	return fmt.Errorf("cannot decode the map key %.40q into %s", text, key.Type())
}

func (d *Decoder) structure(v reflect.Value, p *plan, count int) error {
	fields, wasUser := p.protocol, d.user
	if d.user || fields == nil {
		fields, d.user = p.user, true
	}
	for i := 0; i < count; i++ {
		name, err := d.key()
		if err != nil {
			return err
		}
		if f := fields.find(name, d.user); f != nil {
			err = d.field(v, f)
		} else {
			_, err = d.Raw()
		}
		if err != nil {
			return atKey(string(name), err)
		}
	}
	d.user = wasUser
	return nil
}

func (d *Decoder) field(v reflect.Value, f *field) (err error) {
	for _, i := range f.index {
		if v.Kind() == reflect.Pointer {
			if v, err = allocate(v); err != nil {
				return err
			}
		}
		v = v.Field(i)
	}
	p := f.plan
	if v.Kind() == reflect.Pointer {
		p = p.elem
	}
	if t, _, _ := readToken(d.rest); !f.quoted || t.kind != kindString || p.unmarshal != noHook {
		return d.value(v, f.plan)
	}
	text, err := d.Text()
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v.Addr().Interface())
}
