package rukun

import (
	"bytes"

	"rukun.invalid/rukun/internal/msgpack"
)

// unsetKey is where Python's typed jobs list the fields that a model's creator has not set.
const unsetKey = "$unset"

// withoutUnset removes these lists from a job's data.
func withoutUnset(data Value) Value {
	if encoded := data.RawMsgpack(); bytes.Contains(encoded, []byte(unsetKey)) {
		data.SetRawMsgpack(appendWithoutUnset(nil, encoded))
	}
	return data
}

// appendWithoutUnset copies one valid object.
func appendWithoutUnset(dst, encoded []byte) []byte {
	d := msgpack.NewDecoder(encoded)
	if count, err := d.ArrayHeader(); err == nil {
		for dst = msgpack.AppendArrayHeader(dst, count); count > 0; count-- {
			item, _ := d.Raw()
			dst = appendWithoutUnset(dst, item)
		}
		return dst
	}
	d = msgpack.NewDecoder(encoded)
	count, err := d.MapHeader()
	if err != nil {
		return append(dst, encoded...)
	}
	hasList, kept := listsUnset(encoded), 0
	var entries []byte
	for ; count > 0; count-- {
		key, _ := d.Raw()
		item, _ := d.Raw()
		if name, _ := msgpack.NewDecoder(key).Text(); !hasList || string(name) != unsetKey {
			entries = appendWithoutUnset(append(entries, key...), item)
			kept++
		}
	}
	return append(msgpack.AppendMapHeader(dst, kept), entries...)
}

// listsUnset reports whether a map's $unset is a list of its other keys. Any other one belongs to
// the application.
func listsUnset(encoded []byte) bool {
	d := msgpack.NewDecoder(msgpack.Lookup(encoded, unsetKey))
	count, err := d.ArrayHeader()
	for left := count; err == nil && left > 0; left-- {
		var name []byte
		name, err = d.Text()
		if string(name) == unsetKey || msgpack.Lookup(encoded, string(name)) == nil {
			return false
		}
	}
	return err == nil && count > 0
}
