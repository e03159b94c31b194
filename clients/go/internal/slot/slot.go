// Package slot maps keys, topics and message IDs to the slots that the cluster assigns to its
// Raft groups.
package slot

import (
	"bytes"
	"encoding/base32"
	"encoding/binary"
)

// Count is the number of slots.
const Count = 4096

// OfName returns the slot of a cache key or a rate limiter. If the name has a hash tag, as in
// "a{tag}b", only the tag counts.
func OfName(name []byte) int {
	if open := bytes.IndexByte(name, '{'); open >= 0 {
		if size := bytes.IndexByte(name[open+1:], '}'); size > 0 {
			name = name[open+1 : open+1+size]
		}
	}
	if len(name) > maxHashInput {
		return 0 // every node rejects such a name
	}
	return int(xxh3(name) % Count)
}

// OfTopic returns the slot of a topic. A dead-letter queue shares the slot of its topic.
func OfTopic(topic []byte) int {
	const dead = "/dead"
	for len(topic) > len(dead) && bytes.HasSuffix(topic, []byte(dead)) {
		topic = topic[:len(topic)-len(dead)]
	}
	return OfName(topic)
}

var idEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// OfID returns the slot that a message ID or delivery ID contains, or false if it has none.
// An ID is one letter followed by the base32 form of a version byte and the slot as a varint.
func OfID(id []byte) (int, bool) {
	if len(id) < 9 || (id[0] != 'm' && id[0] != 'd') {
		return 0, false
	}
	var head [5]byte
	if _, err := idEncoding.Decode(head[:], id[1:9]); err != nil || head[0] != 1 {
		return 0, false
	}
	slot, size := binary.Uvarint(head[1:])
	return int(slot), size > 0 && slot < Count
}
