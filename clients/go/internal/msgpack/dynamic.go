package msgpack

import (
	"fmt"
	"math"
)

// dynamic decodes an object without a target type. An integer is an int64, or a uint64 above that
// range. A map is a map[string]any, or a map[any]any if it has other keys.
func (d *Decoder) dynamic() (v any, err error) {
	t, payload, err := d.next()
	switch {
	case err != nil:
		return nil, err
	case t.kind == kindExtension:
		return nil, fmt.Errorf("cannot decode %s", t.kind)
	case t.kind < kindArray:
		return scalar(t, payload), nil
	}
	if err := d.enter(); err != nil {
		return nil, err
	}
	if t.kind == kindArray {
		v, err = d.dynamicList(int(t.number))
	} else {
		v, err = d.dynamicMap(int(t.number))
	}
	d.depth--
	return v, err
}

func scalar(t token, payload []byte) any {
	switch t.kind {
	case kindBool:
		return t.number == 1
	case kindUint:
		if t.number > math.MaxInt64 {
			return t.number
		}
		return int64(t.number)
	case kindNegative:
		return int64(t.number)
	case kindFloat:
		return math.Float64frombits(t.number)
	case kindString:
		return string(payload)
	case kindBytes:
		return clone(payload)
	}
	return nil
}

func (d *Decoder) dynamicList(count int) (any, error) {
	items := make([]any, 0, preallocation(count))
	for i := 0; i < count; i++ {
		item, err := d.dynamic()
		if err != nil {
			return nil, atIndex(i, err)
		}
		items = append(items, item)
	}
	return items, nil
}

func (d *Decoder) dynamicMap(count int) (any, error) {
	named := make(map[string]any, preallocation(count))
	var mixed map[any]any
	for i := 0; i < count; i++ {
		t, payload, err := d.next()
		if err != nil {
			return nil, err
		}
		if t.kind > kindBytes {
			return nil, fmt.Errorf("cannot decode a map key that is %s", t.kind)
		}
		value, err := d.dynamic()
		switch {
		case err != nil:
			return nil, atKey(string(payload), err)
		case t.hasPayload():
			named[string(payload)] = value
		case mixed == nil:
			mixed = map[any]any{scalar(t, nil): value}
		default:
			mixed[scalar(t, nil)] = value
		}
	}
	if mixed == nil {
		return named, nil
	}
	for key, value := range named {
		mixed[key] = value
	}
	return mixed, nil
}
