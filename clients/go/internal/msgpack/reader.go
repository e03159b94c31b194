package msgpack

import (
	"fmt"
	"io"
)

// scanner finds the end of one object. It can resume when more of the object has arrived, so a
// large message is examined only once.
type scanner struct {
	offset  int    // Bytes examined. It may point beyond the data, into a payload.
	owed    uint64 // Objects still expected inside the open containers.
	depth   int
	deepest int
	started bool
	// closeAt is the value that owed has when each open container is complete.
	closeAt [MaxDepth]uint32
}

// scan returns errTruncated until data contains the whole object, whose size is then s.offset.
// It checks declared sizes against maxSize without waiting for the data.
func (s *scanner) scan(data []byte, maxSize int) error {
	if !s.started {
		s.started, s.owed = true, 1
	}
	for s.owed > 0 {
		if s.offset >= len(data) {
			return errTruncated
		}
		t, size, err := readToken(data[s.offset:])
		if err != nil {
			return err
		}
		end := uint64(s.offset + size)
		if t.hasPayload() {
			end += t.number
		}
		siblings := s.owed - 1
		s.owed = siblings + t.children()
		if end+s.owed > uint64(maxSize) { // Every object takes at least one byte.
			return tooLarge(maxSize)
		}
		s.offset = int(end)
		if t.kind >= kindArray {
			if s.depth == MaxDepth {
				return tooDeep(MaxDepth)
			}
			s.closeAt[s.depth] = uint32(siblings)
			if s.depth++; s.depth > s.deepest {
				s.deepest = s.depth
			}
		}
		for s.depth > 0 && uint64(s.closeAt[s.depth-1]) == s.owed {
			s.depth--
		}
	}
	if s.offset > len(data) {
		return errTruncated
	}
	return nil
}

// Depth checks that data is exactly one object, and returns how deeply its containers nest.
func Depth(data []byte) (int, error) {
	var s scanner
	if err := s.scan(data, MaxSize); err != nil {
		return 0, err
	}
	return s.deepest, checkEnd(data[s.offset:])
}

func checkEnd(rest []byte) error {
	if len(rest) > 0 {
		return fmt.Errorf("%w: %d trailing bytes", ErrMalformed, len(rest))
	}
	return nil
}

const readBufferSize = 32 << 10

// Reader splits a stream into messages. It does its own buffering.
type Reader struct {
	source     io.Reader
	maxSize    int
	buffer     []byte
	start, end int
	scanner    scanner
}

// NewReader returns a Reader that rejects messages above maxSize bytes or MaxDepth levels.
func NewReader(source io.Reader, maxSize int) *Reader {
	return &Reader{source: source, maxSize: maxSize, buffer: make([]byte, readBufferSize)}
}

// Next returns the next message, which is valid until the following call. After a timeout of the
// source, Next can be called again. After ErrTooLarge or ErrTooDeep, only Skip can continue.
func (r *Reader) Next() ([]byte, error) {
	for {
		err := r.scanner.scan(r.buffer[r.start:r.end], r.maxSize)
		if err == nil {
			end := r.start + r.scanner.offset
			message := r.buffer[r.start:end:end]
			r.start, r.scanner = end, scanner{}
			return message, nil
		}
		if err != errTruncated {
			return nil, err
		}
		if err := r.fill(); err != nil {
			return nil, err
		}
	}
}

// Skip discards the message that Next rejected, without buffering it. It returns up to 32 of the
// message's first bytes, which identify a response.
func (r *Reader) Skip() ([]byte, error) {
	head := r.buffer[r.start:r.end]
	if len(head) > 32 {
		head = head[:32]
	}
	head, r.scanner = clone(head), scanner{}
	for owed, payload := uint64(1), uint64(0); owed > 0 || payload > 0; {
		if available := uint64(r.end - r.start); payload > 0 && available > 0 {
			if available > payload {
				available = payload
			}
			r.start, payload = r.start+int(available), payload-available
			continue
		}
		t, size, err := readToken(r.buffer[r.start:r.end])
		if err == errTruncated {
			err = r.fill()
		} else if err == nil {
			r.start, owed = r.start+size, owed-1+t.children()
			if t.hasPayload() {
				payload = t.number
			}
		}
		if err != nil {
			return nil, err
		}
	}
	return head, nil
}

// fill reads once. The buffer grows with the bytes that arrive, not with declared sizes.
func (r *Reader) fill() error {
	pending := r.buffer[r.start:r.end]
	switch {
	case len(pending) == len(r.buffer):
		r.buffer = make([]byte, 2*len(pending))
		copy(r.buffer, pending)
	case len(pending) == 0 && len(r.buffer) > 4<<20:
		r.buffer = make([]byte, readBufferSize)
	case r.start > 0:
		copy(r.buffer, pending)
	}
	r.start, r.end = 0, len(pending)

	count, err := r.source.Read(r.buffer[r.end:])
	r.end += count
	switch {
	case count > 0:
		return nil // A lasting error is returned by the next read.
	case err == io.EOF && len(pending) > 0:
		return io.ErrUnexpectedEOF
	}
	return err
}
