package msgpack

import (
	"encoding"
	"encoding/json"
	"reflect"
	"sync"
)

// RawMarshaler is a type that is already encoded.
type RawMarshaler interface {
	// RawMsgpack returns one valid object, or nothing for an absent value.
	RawMsgpack() []byte
}

// RawUnmarshaler is a type that keeps its encoding.
type RawUnmarshaler interface {
	// SetRawMsgpack takes ownership of one valid object.
	SetRawMsgpack(data []byte)
}

// Raw is an encoded object. It postpones decoding, or avoids encoding twice.
type Raw []byte

// RawMsgpack implements RawMarshaler.
func (r Raw) RawMsgpack() []byte { return r }

// SetRawMsgpack implements RawUnmarshaler.
func (r *Raw) SetRawMsgpack(data []byte) { *r = data }

// hook is a method with which a type converts itself.
type hook uint8

const (
	noHook hook = iota
	rawHook
	jsonHook
	textHook
)

var (
	marshalers = [...]reflect.Type{
		rawHook:  typeOf[RawMarshaler](),
		jsonHook: typeOf[json.Marshaler](),
		textHook: typeOf[encoding.TextMarshaler](),
	}
	unmarshalers = [...]reflect.Type{
		rawHook:  typeOf[RawUnmarshaler](),
		jsonHook: typeOf[json.Unmarshaler](),
		textHook: typeOf[encoding.TextUnmarshaler](),
	}
	numberType = typeOf[json.Number]()
)

func typeOf[T any]() reflect.Type { return reflect.TypeOf((*T)(nil)).Elem() }

func findHook(t reflect.Type, interfaces [4]reflect.Type) hook {
	for h := rawHook; h <= textHook; h++ {
		if t.Implements(interfaces[h]) {
			return h
		}
	}
	return noHook
}

// plan caches what reflection says about a type.
type plan struct {
	marshal        hook // Of a value.
	marshalPointer hook // Of an addressable value.
	unmarshal      hook
	isBytes        bool
	isOpaque       bool // A struct whose data is all in unexported fields.
	elem           *plan
	user           *fieldSet // By json tags.
	protocol       *fieldSet // By msgpack tags, or nil if the struct has none.
}

var plans sync.Map // reflect.Type to *plan

func planOf(t reflect.Type) *plan {
	if p, ok := plans.Load(t); ok {
		return p.(*plan)
	}
	// The plans of recursive types refer to each other, so none is shared until all are complete.
	built := map[reflect.Type]*plan{}
	root := buildPlan(t, built)
	for each, p := range built {
		plans.Store(each, p)
	}
	return root
}

func buildPlan(t reflect.Type, built map[reflect.Type]*plan) *plan {
	if p, ok := built[t]; ok {
		return p
	}
	p := &plan{}
	built[t] = p
	if t.Kind() != reflect.Pointer && t.Kind() != reflect.Interface {
		p.marshal = findHook(t, marshalers)
		p.marshalPointer = findHook(reflect.PointerTo(t), marshalers)
		p.unmarshal = findHook(reflect.PointerTo(t), unmarshalers)
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Array, reflect.Map:
		p.elem = buildPlan(t.Elem(), built)
	case reflect.Slice:
		p.elem = buildPlan(t.Elem(), built)
		p.isBytes = t.Elem().Kind() == reflect.Uint8 && p.elem.marshalPointer == noHook
	case reflect.Struct:
		p.user = buildFields(t, "json", built)
		p.isOpaque = len(p.user.list) == 0 && hidesData(t)
		if tagged := buildFields(t, "msgpack", built); tagged.hasTags {
			p.protocol = tagged
		}
	}
	return p
}
