package rukun

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"sort"
	"strconv"
	"strings"
)

const keyHashSize, memberHashSize, digestBits = 12, 8, 48

// memberKeys has the keys of one list of jobs. All SDKs compute the same ones: see
// docs/internals/sdk-formats.md.
type memberKeys struct {
	key         func(job any) string
	occurrences map[[keyHashSize]byte]int
	sum         uint64
	isImplicit  bool // The caller has asked for no keys, so no data may fail for lack of one.
}

func newMemberKeys(o JobSetOptions) *memberKeys {
	return &memberKeys{key: o.Key, isImplicit: !o.KeyByData, occurrences: map[[keyHashSize]byte]int{}}
}

// digest identifies the keys so far, in any order.
func (k *memberKeys) digest() int64 { return int64(k.sum%(1<<digestBits)) + 1 }

func (k *memberKeys) add(job any, value Value) (key string, err error) {
	if k.key != nil {
		key = k.key(job)
	} else if key, err = k.hashed(value); err != nil {
		return "", newError(ErrInvalid, "jobs: %v; set Key", err)
	}
	hash := sha256.Sum256([]byte(key))
	k.sum += binary.BigEndian.Uint64(hash[:]) >> (64 - digestBits)
	return key, nil
}

// memberHash is what a job's own set stores for the item with this key.
func memberHash(key string) string {
	hash := sha256.Sum256([]byte(key))
	return hex.EncodeToString(hash[:memberHashSize])
}

func (k *memberKeys) hashed(value Value) (string, error) {
	var decoded any
	if err := value.Decode(&decoded); err != nil && k.isImplicit {
		decoded = value.RawMsgpack()
	} else if err != nil {
		return "", err
	}
	var whole [sha256.Size]byte
	if raw, isRaw := decoded.([]byte); isRaw {
		whole = sha256.Sum256(append([]byte{'b'}, raw...))
	} else {
		whole = sha256.Sum256(appendCanonical([]byte{'j'}, decoded))
	}
	hash := *(*[keyHashSize]byte)(whole[:keyHashSize])
	k.occurrences[hash]++
	return hex.EncodeToString(hash[:]) + "-" + strconv.Itoa(k.occurrences[hash]), nil
}

func appendCanonical(dst []byte, value any) []byte {
	switch v := value.(type) {
	case nil:
		return append(dst, "null"...)
	case string:
		return appendCanonicalText(dst, v)
	case float64: // Languages print floats differently, and JavaScript does not tell 1.0 from 1.
		if v == math.Trunc(v) && math.Abs(v) < 1<<53 {
			return strconv.AppendInt(dst, int64(v), 10)
		}
		return fmt.Appendf(dst, `"\u0000%016x"`, math.Float64bits(v))
	case []any:
		dst = append(dst, '[')
		for i, item := range v {
			dst = appendCanonical(appendComma(dst, i), item)
		}
		return append(dst, ']')
	case map[string]any:
		names := make([]string, 0, len(v))
		for name := range v {
			names = append(names, name)
		}
		sort.Strings(names)
		dst = append(dst, '{')
		for i, name := range names {
			dst = appendCanonical(append(appendCanonicalText(appendComma(dst, i), name), ':'), v[name])
		}
		return append(dst, '}')
	}
	return fmt.Append(dst, value) // A bool or an integer.
}

func appendComma(dst []byte, index int) []byte {
	if index > 0 {
		return append(dst, ',')
	}
	return dst
}

func appendCanonicalText(dst []byte, text string) []byte {
	const special, escapes = "\"\\\b\f\n\r\t", `"\bfnrt`
	dst = append(dst, '"')
	for _, c := range []byte(text) {
		if at := strings.IndexByte(special, c); at >= 0 {
			dst = append(dst, '\\', escapes[at])
		} else if c < ' ' {
			dst = fmt.Appendf(dst, `\u%04x`, c)
		} else {
			dst = append(dst, c)
		}
	}
	return append(dst, '"')
}
