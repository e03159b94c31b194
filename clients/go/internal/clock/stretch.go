package clock

import "time"

var stretch time.Duration = 1

// Stretched returns the time that a node has to respond. Tests on a busy machine extend it with the
// build tag rukun_stretch.
func Stretched(limit time.Duration) time.Duration { return limit * stretch }
