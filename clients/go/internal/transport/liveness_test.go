package transport

import (
	"testing"
	"time"
)

// ticksUntilDead returns 0 if the connection is still considered alive after 100 ticks.
func ticksUntilDead(waits bool, eachTick func(c *Conn, tick int64) (backlog int64)) int64 {
	c := &Conn{maxSize: 1024, maxDepth: 8, pending: map[uint64]pendingRequest{}}
	c.liveness.running, c.liveness.timer = true, time.AfterFunc(time.Hour, func() {})
	must(c.Send(&Request{Waits: waits}, func(Reply) {}))
	for tick := int64(1); tick <= 100; tick++ {
		if !c.tick(eachTick(c, tick)) {
			return tick
		}
	}
	return 0
}

func burstAt(first int64, count int) func(*Conn, int64) int64 {
	return func(c *Conn, tick int64) int64 {
		for i := 0; tick == first && i < count; i++ {
			must(c.Send(&Request{Waits: true}, func(Reply) {}))
		}
		return 0
	}
}

func TestLiveness(t *testing.T) {
	silent := func(*Conn, int64) int64 { return 0 }
	for name, test := range map[string]struct {
		waits    bool
		eachTick func(*Conn, int64) int64
		want     int64
	}{
		"a silent node":                    {false, silent, 14},
		"a silent node with long polls":    {true, silent, 30},
		"a burst of long polls":            {true, burstAt(1, minBurst+50*waitsPerTick), 59},
		"a caller that has given up":       {false, func(c *Conn, _ int64) int64 { c.Abandon(0); return 0 }, 14},
		"a node that responds to pings":    {false, func(c *Conn, _ int64) int64 { c.heard.Store(c.liveness.pinged); return 0 }, 0},
		"a slow upload":                    {false, func(_ *Conn, tick int64) int64 { return 1<<20 - tick }, 0},
		"a kernel that accepts small data": {false, func(_ *Conn, tick int64) int64 { return tick % 2 * 100 }, 14},
	} {
		if got := ticksUntilDead(test.waits, test.eachTick); got != test.want {
			t.Errorf("%s: dead after %d ticks, want %d", name, got, test.want)
		}
	}
}
