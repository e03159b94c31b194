package transport

import (
	"net"
	"syscall"
	"unsafe"
)

func control(socket *net.TCPConn, f func(fd uintptr)) {
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(f) // fails only for a closed socket
	}
}

// limitRetransmission makes the kernel drop data that is unacknowledged for 30 s. A write that
// arrives much later could outlive the idempotency record of its retry, and be applied twice.
func limitRetransmission(socket *net.TCPConn) {
	const tcpUserTimeout = 18
	control(socket, func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, tcpUserTimeout, 30_000)
	})
}

// unacknowledgedBytes returns the size of the kernel's send queue.
func unacknowledgedBytes(socket *net.TCPConn) int64 {
	var size int32
	control(socket, func(fd uintptr) {
		_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&size)))
	})
	return int64(size)
}
