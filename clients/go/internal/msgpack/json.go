package msgpack

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"
)

// json encodes the value of a JSON text.
func (e *encoder) json(text []byte) error {
	if !utf8.Valid(text) || !json.Valid(text) {
		return fmt.Errorf("%.40q is not valid JSON", text)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var v any
	if err := decoder.Decode(&v); err != nil {
		return err
	}
	return e.dynamic(v)
}

// number encodes a json.Number as a node converts it: without a fraction or an exponent, it is an
// integer.
func (e *encoder) number(text string) error {
	if text == "" {
		text = "0"
	}
	if !json.Valid([]byte(text)) || strings.Trim(text, "0123456789+-.eE") != "" {
		return fmt.Errorf("%.40q is not a JSON number", text)
	}
	if strings.ContainsAny(text, ".eE") {
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return fmt.Errorf("number %.40s is too large for a double; send it as a string", text)
		}
		return e.float(v)
	}
	if v, err := strconv.ParseInt(text, 10, 64); err == nil {
		e.out = AppendInt(e.out, v)
	} else if v, err := strconv.ParseUint(text, 10, 64); err == nil {
		e.out = AppendUint(e.out, v)
	} else {
		return fmt.Errorf("integer %.40s does not fit in 64 bits; send it as a string", text)
	}
	return nil
}

// quoted encodes a field that has the "string" option.
func (e *encoder) quoted(v reflect.Value, p *plan) error {
	if v.Kind() == reflect.Pointer && !v.IsNil() {
		v, p = v.Elem(), p.elem
	}
	if v.Kind() == reflect.Pointer || p.hookOf(v) != noHook {
		return e.value(v, p)
	}
	if v.Kind() == reflect.String && !utf8.ValidString(v.String()) {
		return e.text(v.String())
	}
	text, err := json.Marshal(v.Interface())
	if err != nil {
		return err
	}
	return e.text(string(text))
}

// ToJSON converts one object to JSON. Bytes become a base64 string, and integer keys strings.
func ToJSON(data []byte) ([]byte, error) {
	d := Decoder{rest: data}
	text, err := d.appendJSON(nil)
	if err != nil {
		return nil, err
	}
	return text, checkEnd(d.rest)
}

func (d *Decoder) appendJSON(dst []byte) ([]byte, error) {
	t, payload, err := d.next()
	if err != nil {
		return nil, err
	}
	switch t.kind {
	case kindNil:
		return append(dst, "null"...), nil
	case kindBool:
		return strconv.AppendBool(dst, t.number == 1), nil
	case kindUint, kindNegative, kindFloat:
		text, err := formatNumber(t)
		return append(dst, text...), err
	case kindString:
		return appendJSONString(dst, payload)
	case kindBytes:
		return append(dst, `"`+base64.StdEncoding.EncodeToString(payload)+`"`...), nil
	case kindExtension:
		return nil, fmt.Errorf("%s has no JSON form", t.kind)
	}
	return d.appendJSONContainer(dst, t)
}

func (d *Decoder) appendJSONContainer(dst []byte, t token) ([]byte, error) {
	if err := d.enter(); err != nil {
		return nil, err
	}
	brackets := "[]"
	if t.kind == kindMap {
		brackets = "{}"
	}
	dst = append(dst, brackets[0])
	for i := uint64(0); i < t.number; i++ {
		if i > 0 {
			dst = append(dst, ',')
		}
		var err error
		if t.kind == kindMap {
			var key []byte
			if key, err = d.key(); err != nil {
				return nil, err
			}
			if dst, err = appendJSONString(dst, key); err != nil {
				return nil, err
			}
			dst = append(dst, ':')
		}
		if dst, err = d.appendJSON(dst); err != nil {
			return nil, err
		}
	}
	d.depth--
	return append(dst, brackets[1]), nil
}

func appendJSONString(dst, text []byte) ([]byte, error) {
	if !utf8.Valid(text) {
		return nil, fmt.Errorf("string %.40q is not valid UTF-8", text)
	}
	dst = append(dst, '"')
	for _, c := range text {
		switch {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c < ' ':
			dst = fmt.Appendf(dst, `\u%04x`, c)
		default:
			dst = append(dst, c)
		}
	}
	return append(dst, '"'), nil
}

// formatNumber writes a whole float with ".0", so that it is a float when it is read back.
func formatNumber(t token) (string, error) {
	switch t.kind {
	case kindUint:
		return strconv.FormatUint(t.number, 10), nil
	case kindNegative:
		return strconv.FormatInt(int64(t.number), 10), nil
	}
	v := math.Float64frombits(t.number)
	text, err := json.Marshal(v)
	if err != nil {
		return "", fmt.Errorf("%v has no JSON form", v)
	}
	if !bytes.ContainsAny(text, ".e") {
		text = append(text, ".0"...)
	}
	return string(text), nil
}
