package rukun

import (
	"bytes"
	"container/list"
	"strconv"
	"sync"
	"sync/atomic"

	"rukun.invalid/rukun/internal/msgpack"
)

// sequence numbers a client's writes. The cluster keeps the response to a write, for its retries,
// until the write's number is below the first open one.
type sequence struct {
	mu    sync.Mutex
	last  int64
	open  list.List // of *requestID, ascending
	first atomic.Int64
}

type requestID struct {
	seq     int64
	element *list.Element
}

func (s *sequence) next() *requestID {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last++
	id := &requestID{seq: s.last}
	if id.element = s.open.PushBack(id); s.open.Len() == 1 {
		s.first.Store(id.seq)
	}
	return id
}

func (s *sequence) close(id *requestID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open.Remove(id.element)
	if front := s.open.Front(); front != nil {
		s.first.Store(front.Value.(*requestID).seq)
	} else {
		s.first.Store(s.last + 1)
	}
}

func (s *sequence) firstOpen() int64 { return s.first.Load() }
func (s *sequence) isUsed() bool     { return s.first.Load() > 0 }

// positions has the highest log index that the client has seen in each group. A read carries the
// index of its group, so it never returns anything older than an earlier response.
//
// The grant of a lock is a barrier: the next cache read in each group carries no index, which makes
// it linearizable. The position in its response then covers the writes of all earlier holders.
type positions struct {
	mu      sync.Mutex
	history string // changes when the cluster is restored from a backup
	indexes map[int]uint64
	grants  uint64         // the number of locks acquired so far
	covered map[int]uint64 // how many of them the index of each group covers
	raw     int            // the grants of Call and CallMethod, less their releases
}

// barrier is a linearizable read in a group that began after this many grants. 0 grants: none.
type barrier struct {
	group  int
	grants uint64
}

func (p *positions) granted(isRaw bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.grants++
	if isRaw {
		p.raw++
	}
}

func (p *positions) releasedRaw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.raw > 0 {
		p.raw--
	}
}

// barrierFor returns the barrier that the next cache read in a group has to pass, if any. That
// read needs a quorum, so a client that holds no lock postpones it during an outage.
func (c *Client) barrierFor(group int) barrier {
	mayPostpone := c.cluster.InTrouble() && !c.locks.holdsAny()
	p := &c.positions
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.covered[group] == p.grants || mayPostpone && p.raw == 0 {
		return barrier{}
	}
	return barrier{group, p.grants}
}

// pass records that the position of such a read has been merged.
func (p *positions) pass(b barrier) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.covered == nil {
		p.covered = map[int]uint64{}
	}
	if p.covered[b.group] < b.grants {
		p.covered[b.group] = b.grants
	}
}

// merge takes the position of a result, which has the form "HISTORY:GROUP=INDEX,GROUP=INDEX".
func (p *positions) merge(result []byte) {
	value := msgpack.Lookup(result, "position")
	if value == nil {
		return
	}
	text, err := msgpack.NewDecoder(value).Text()
	history, items, found := bytes.Cut(text, []byte(":"))
	if err != nil || !found {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.indexes == nil || p.history != string(history) {
		p.history, p.indexes = string(history), map[int]uint64{}
	}
	for len(items) > 0 {
		var item []byte
		item, items, _ = bytes.Cut(items, []byte(","))
		groupText, indexText, _ := bytes.Cut(item, []byte("="))
		group, groupErr := strconv.ParseUint(string(groupText), 10, 16)
		index, indexErr := strconv.ParseUint(string(indexText), 10, 64)
		if groupErr == nil && indexErr == nil && index > p.indexes[int(group)] {
			p.indexes[int(group)] = index
		}
	}
}

func (p *positions) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.history, p.indexes = "", nil
}

// of returns the position for a read in one group, or "" if the client has seen nothing there.
func (p *positions) of(group int) string {
	p.mu.Lock()
	history, index := p.history, p.indexes[group]
	p.mu.Unlock()
	if index == 0 {
		return ""
	}
	return history + ":" + strconv.Itoa(group) + "=" + strconv.FormatUint(index, 10)
}
