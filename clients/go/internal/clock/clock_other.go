//go:build !linux

package clock

import "time"

// Now returns the time since an arbitrary point in the past.
func Now() time.Duration { return portableNow() }
