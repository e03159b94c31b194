package transport

import (
	"time"

	"rukun.invalid/rukun/internal/clock"
)

// A frozen node or a lost machine does not close its connections, so a connection pings a node
// that owes a response and stays silent. Silence is counted in ticks instead of elapsed time,
// because a client that was paused itself must not blame the node.
const (
	livenessTick      = 100 * time.Millisecond
	ticksUntilPing    = 4
	ticksUntilPingAll = 20 // if all pending requests are long polls
	pingTimeout       = time.Second

	// minBacklog is the amount of unsent data whose shrinking shows that the node is reading. The
	// kernel of a frozen node still accepts small requests.
	minBacklog = 32 << 10

	// A ping queues behind the long polls before it, which get no response. Beyond minBurst, they
	// give the node more time, because reconnecting would only send a busy node all of them again.
	minBurst     = 128
	waitsPerTick = 5

	pingID = 0
)

// ping is a request that every running node responds to at once.
var ping = func() Request {
	request := Request{Method: "lock.info"}
	request.Fields.AddString("resource", "-")
	request.Fields.AddString("consistency", "local")
	return request
}()

type liveness struct {
	timer   *time.Timer
	running bool
	owed    bool // a response is due at once, even if its caller has given up
	pinged  bool
	silence int   // ticks since the last sign of life, or since the ping
	reading int   // ticks for which the node may still be reading a burst of long polls
	backlog int64 // unsent bytes at the previous tick
}

func (l *liveness) stop() {
	if l.timer != nil {
		l.timer.Stop()
	}
}

// expectResponse runs with c.mu held.
func (c *Conn) expectResponse(waits bool) {
	l := &c.liveness
	if waits && c.waits > minBurst {
		l.reading = (c.waits - minBurst) / waitsPerTick
	}
	if !waits && !l.owed {
		l.owed = true
		if !l.pinged {
			l.silence = 0
		}
	}
	if l.running {
		return
	}
	l.running = true
	if l.timer == nil {
		l.timer = time.AfterFunc(livenessTick, c.checkLiveness)
	} else {
		l.timer.Reset(livenessTick)
	}
}

func (c *Conn) checkLiveness() {
	backlog := c.unwritten.Load() + unacknowledgedBytes(c.socket)
	if !c.tick(backlog) {
		c.fail(&Failure{NotReady, "the node stopped responding"})
	}
}

// tick returns false if the node has not responded to a ping in time.
func (c *Conn) tick(backlog int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &c.liveness
	draining := l.backlog >= minBacklog && backlog < l.backlog
	l.backlog = backlog
	if l.reading > 0 {
		l.reading--
	}
	if !l.pinged || l.reading == 0 {
		l.silence++
	}
	if c.heard.Swap(false) || draining {
		l.silence, l.pinged, l.owed = 0, false, len(c.pending) > c.waits
	}
	switch {
	case c.closed || len(c.pending) == 0 && !l.owed && !l.pinged:
		l.running, l.silence, l.reading = false, 0, 0
		return true
	case l.pinged:
		if l.silence >= int(clock.Stretched(pingTimeout)/livenessTick) {
			return false
		}
	case l.silence >= ticksUntilPingAll || l.owed && l.silence >= ticksUntilPing:
		c.out = append(appendRequestHeader(c.out, pingID, ping.Method, ping.Fields.Count), ping.Fields.Data...)
		c.signalWriter()
		l.silence, l.pinged = 0, true
	}
	l.timer.Reset(livenessTick)
	return true
}
