package rukun

import (
	"context"
	"math/rand"
	"strconv"
	"testing"
	"time"

	"rukun.invalid/rukun/internal/clock"
)

func TestSweepEndsExactlyTheLeasesThatAreDue(t *testing.T) {
	table, random, start := newLockTable(&Client{}), rand.New(rand.NewSource(1)), clock.Now()
	someHour := func() time.Duration { return start + time.Duration(1+random.Intn(20))*time.Hour }
	var locks []*Lock
	for i := 0; i < 300; i++ {
		l := &Lock{table: table, names: []string{strconv.Itoa(i)}, values: context.Background(), safeUntil: someHour()}
		table.add(l, &grantChange{}, int64(i+1), false, false)
		table.activate(l, 0, 0, 0)
		locks = append(locks, l)
	}
	var kept []*Lock
	for i, l := range locks {
		switch i % 3 {
		case 0:
			table.remove(l)
			continue
		case 1: // an extension can move the end either way
			table.confirmLease(l, &grantChange{rivalLease: forever}, someHour(), time.Minute)
		}
		kept = append(kept, l)
	}
	if len(table.expiries) != len(kept) {
		t.Fatalf("%d locks await a check, want %d", len(table.expiries), len(kept))
	}
	for now := start; now < start+22*time.Hour; now += time.Hour {
		table.sweep(now)
		for _, l := range kept {
			ended := l.ctx.Err() != nil
			if ended != (l.safeUntil <= now) || !ended && table.nextExpiry > l.safeUntil {
				t.Fatalf("at %v, a lease until %v: ended is %v, next sweep at %v", now, l.safeUntil, ended, table.nextExpiry)
			}
		}
	}
	if left := len(table.locks) + len(table.grants) + len(table.expiries); left != 0 {
		t.Fatalf("%d entries remain after all locks were forgotten", left)
	}
}
