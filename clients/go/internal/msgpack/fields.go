package msgpack

import (
	"reflect"
	"strings"
)

// field is a struct field that is encoded, possibly from an embedded struct.
type field struct {
	name      string
	key       []byte // The encoded name.
	index     []int
	plan      *plan
	tagged    bool
	omitEmpty bool
	omitZero  bool
	quoted    bool // The "string" option.
}

type fieldSet struct {
	list    []*field
	byName  map[string]*field
	hasTags bool
}

// buildFields selects fields as encoding/json does. Of several with one name, the least deeply
// embedded wins, and then the one with a tag. A tie hides them all.
func buildFields(t reflect.Type, tag string, built map[reflect.Type]*plan) *fieldSet {
	candidates := collectFields(t, tag, nil, map[reflect.Type]bool{})
	set := &fieldSet{byName: map[string]*field{}}
	for _, f := range candidates {
		if isHidden(f, candidates) {
			continue
		}
		f.key = AppendString(nil, f.name)
		f.plan = buildPlan(t.FieldByIndex(f.index).Type, built)
		set.list = append(set.list, f)
		set.byName[f.name] = f
		set.hasTags = set.hasTags || f.tagged
	}
	return set
}

// hidesData reports whether the struct has an unexported field, other than those of a lock.
func hidesData(t reflect.Type) bool {
	for i := 0; i < t.NumField() && t.PkgPath() != "sync"; i++ {
		f := t.Field(i)
		isStruct := f.Type.Kind() == reflect.Struct
		switch {
		case f.Name == "_" || f.Tag.Get("json") == "-" || f.Type.PkgPath() == "sync":
		case f.Anonymous && isStruct:
			if hidesData(f.Type) {
				return true
			}
		case !f.IsExported():
			return true
		}
	}
	return false
}

func isHidden(f *field, candidates []*field) bool {
	for _, other := range candidates {
		if other == f || other.name != f.name || len(other.index) > len(f.index) {
			continue
		}
		if len(other.index) < len(f.index) || other.tagged || !f.tagged {
			return true
		}
	}
	return false
}

func collectFields(t reflect.Type, tag string, path []int, open map[reflect.Type]bool) []*field {
	if open[t] {
		return nil
	}
	open[t] = true
	defer delete(open, t)

	var fields []*field
	for i := 0; i < t.NumField(); i++ {
		declared := t.Field(i)
		target := declared.Type
		if target.Kind() == reflect.Pointer && target.Name() == "" {
			target = target.Elem()
		}
		embedsStruct := declared.Anonymous && target.Kind() == reflect.Struct
		text := declared.Tag.Get(tag)
		if text == "-" || !declared.IsExported() && !embedsStruct {
			continue
		}
		name, options, _ := strings.Cut(text, ",")
		index := append(path[:len(path):len(path)], i)
		if embedsStruct && name == "" {
			fields = append(fields, collectFields(target, tag, index, open)...)
			continue
		}
		f := &field{name: name, index: index, tagged: name != ""}
		if name == "" {
			f.name = declared.Name
		}
		for _, option := range strings.Split(options, ",") {
			f.omitEmpty = f.omitEmpty || option == "omitempty"
			f.omitZero = f.omitZero || option == "omitzero"
			f.quoted = f.quoted || option == "string" && isScalar(target.Kind())
		}
		fields = append(fields, f)
	}
	return fields
}

func isScalar(k reflect.Kind) bool {
	return k >= reflect.Bool && k <= reflect.Float64 || k == reflect.String
}

// find returns the field for a map key. User structs also match without regard to case.
func (s *fieldSet) find(name []byte, ignoreCase bool) *field {
	if f := s.byName[string(name)]; f != nil || !ignoreCase {
		return f
	}
	for _, f := range s.list {
		if strings.EqualFold(f.name, string(name)) {
			return f
		}
	}
	return nil
}

// valueIn returns the field of a struct, and false if it is to be omitted.
func (f *field) valueIn(v reflect.Value) (reflect.Value, bool) {
	v, err := v.FieldByIndexErr(f.index)
	if err != nil { // It is inside a nil embedded pointer.
		return v, false
	}
	return v, !(f.omitEmpty && isEmpty(v, f.plan) || f.omitZero && isZero(v))
}

func isEmpty(v reflect.Value, p *plan) bool {
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice, reflect.String:
		return v.Len() == 0
	case reflect.Float32, reflect.Float64:
		return v.Float() == 0
	case reflect.Struct:
		return p.marshal == rawHook && v.IsZero()
	}
	return v.IsZero()
}

func isZero(v reflect.Value) bool {
	if v.IsZero() {
		return true
	}
	if v.CanAddr() && v.Kind() != reflect.Pointer && v.Kind() != reflect.Interface {
		v = v.Addr()
	}
	if !v.CanInterface() {
		return false
	}
	zeroer, ok := v.Interface().(interface{ IsZero() bool })
	return ok && zeroer.IsZero()
}
