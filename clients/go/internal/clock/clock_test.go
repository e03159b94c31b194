package clock

import (
	"testing"
	"time"
)

func TestClocksAdvance(t *testing.T) {
	for _, now := range []func() time.Duration{Now, portableNow} {
		before := now()
		time.Sleep(2 * time.Millisecond)
		if elapsed := now() - before; elapsed < 2*time.Millisecond {
			t.Errorf("advanced by %v during a sleep of 2ms", elapsed)
		}
	}
}

func TestSuspendsCountAndBackwardJumpsDoNot(t *testing.T) {
	var tracker suspendTracker
	for _, step := range []struct{ monotonic, wall, want time.Duration }{
		{1, 1, 1}, {2, 62, 62}, {3, 10, 63}, {4, 11, 64}, {5, 22, 75},
	} {
		if got := tracker.adjust(step.monotonic*time.Second, step.wall*time.Second); got != step.want*time.Second {
			t.Fatalf("at %d s: got %v, want %d s", step.monotonic, got, step.want)
		}
	}
}
