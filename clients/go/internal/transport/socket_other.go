//go:build !linux

package transport

import "net"

// limitRetransmission makes closing the socket drop its unacknowledged data. A write that arrives
// much later could outlive the idempotency record of its retry, and be applied twice.
func limitRetransmission(socket *net.TCPConn) { _ = socket.SetLinger(0) }

// unacknowledgedBytes returns 0, because only Linux reports the size of the send queue portably.
func unacknowledgedBytes(*net.TCPConn) int64 { return 0 }
