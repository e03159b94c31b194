package clock

import (
	"sync"
	"time"
)

// minSuspend is the smallest jump of the wall clock that counts as a suspend.
const minSuspend = 100 * time.Millisecond

// suspendTracker infers suspends from forward jumps of the wall clock. Setting the wall clock
// forward looks the same and makes leases expire early, which is safe.
type suspendTracker struct {
	offset    time.Duration // wall clock minus monotonic clock at the last reading
	suspended time.Duration
}

func (t *suspendTracker) adjust(monotonic, wall time.Duration) time.Duration {
	if jump := wall - monotonic - t.offset; jump >= minSuspend {
		t.suspended += jump
	}
	t.offset = wall - monotonic
	return monotonic + t.suspended
}

var (
	start     = time.Now()
	trackerMu sync.Mutex
	tracker   suspendTracker
)

func portableNow() time.Duration {
	trackerMu.Lock()
	defer trackerMu.Unlock()
	now := time.Now()
	return tracker.adjust(now.Sub(start), now.Round(0).Sub(start)) // Round strips the monotonic reading
}
