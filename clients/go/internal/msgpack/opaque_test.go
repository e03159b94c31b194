package msgpack

import (
	"strings"
	"sync"
	"testing"
	"time"
)

func TestStructWithoutExportedFields(t *testing.T) {
	type order struct{ id int }
	type locked struct{ sync.Mutex }
	type wrapper struct{ Order order }
	for _, value := range []any{order{id: 1}, &order{}, []order{{}}, wrapper{}} {
		if _, err := AppendValue(nil, value); err == nil || !strings.Contains(err.Error(), "no exported fields") {
			t.Errorf("%T: got error %v", value, err)
		}
	}
	for _, value := range []any{struct{}{}, &locked{}, time.Unix(0, 0)} {
		encode(t, value)
	}
}
