package msgpack

import (
	"strings"
	"testing"
)

func TestOnlyAnObjectThatFillsItsInputSharesIt(t *testing.T) {
	data, err := AppendValue(nil, map[string]string{"large": strings.Repeat("a", 4000), "small": strings.Repeat("a", 40)})
	if err != nil {
		t.Fatal(err)
	}
	var owned, borrowed struct {
		Large Raw `msgpack:"large"`
		Small Raw `msgpack:"small"`
	}
	if UnmarshalOwned(data, &owned) != nil || Unmarshal(data, &borrowed) != nil {
		t.Fatal("cannot decode")
	}
	for i := range data {
		data[i] = 1
	}
	if owned.Large[20] != 1 || owned.Small[20] != 'a' || borrowed.Large[20] != 'a' {
		t.Errorf("shared: large %d, small %d, without ownership %d", owned.Large[20], owned.Small[20], borrowed.Large[20])
	}
}
