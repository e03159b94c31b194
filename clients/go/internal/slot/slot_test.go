package slot

import (
	"strings"
	"testing"
)

func TestHashMatchesLibxxhashAtEveryLength(t *testing.T) {
	data := make([]byte, maxHashInput)
	for i := range data {
		data[i] = byte(i*i*31 + i*7 + 3)
	}
	var digest uint64
	for size := 0; size <= len(data); size++ {
		digest = digest*31 + xxh3(data[:size])
	}
	// The same sum over XXH3_64bits of libxxhash 0.8.1.
	if want := uint64(0x9259d6607586f192); digest != want {
		t.Fatalf("got %#x, want %#x", digest, want)
	}
}

func TestOnlyTheHashTagOfATopicCounts(t *testing.T) {
	for topic, hashed := range map[string]string{
		"a{tag}b": "tag", "{a}{b}": "a", "a{}b{c}": "a{}b{c}", "a}b{": "a}b{",
		"mail/dead/dead": "mail", "/dead": "/dead",
	} {
		if got, want := OfTopic([]byte(topic)), int(xxh3([]byte(hashed))%Count); got != want {
			t.Errorf("%q has slot %d, want %d", topic, got, want)
		}
	}
	if got := OfName([]byte(strings.Repeat("x", 5000))); got != 0 {
		t.Errorf("an oversized name has slot %d", got)
	}
}

func TestMalformedIDsHaveNoSlot(t *testing.T) {
	for _, id := range []string{"", "d", "order-12345", "d!!!!!!!!", "daaaaaaaaaaa", "dah777777777"} {
		if slot, valid := OfID([]byte(id)); valid {
			t.Errorf("%q has slot %d", id, slot)
		}
	}
}
