package clock

import (
	"syscall"
	"time"
	"unsafe"
)

const clockBoottime = 7

// Now returns the time since an arbitrary point in the past.
func Now() time.Duration {
	var now syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, clockBoottime, uintptr(unsafe.Pointer(&now)), 0)
	if errno != 0 {
		return portableNow()
	}
	return time.Duration(now.Nano())
}
