//go:build rukun_stretch

package clock

import (
	"os"
	"strconv"
	"time"
)

func init() {
	if factor, _ := strconv.Atoi(os.Getenv("RUKUN_TEST_STRETCH")); factor > 0 {
		stretch = time.Duration(factor)
	}
}
