// Package clock provides the time base of leases: a monotonic clock that keeps counting while the
// machine is suspended. The monotonic clock of package time stops during a suspend on Linux and
// macOS, so a lock would seem to be held after the cluster has expired it.
package clock
