package transport

import (
	"errors"
	"net"
	"strings"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/msgpack"
)

var errNotRPC = &Failure{WrongProtocol, "the response is not msgpack-rpc"}

// heardReader notes every read, so that a large response counts as a sign of life.
type heardReader struct{ conn *Conn }

func (r heardReader) Read(buffer []byte) (int, error) {
	size, err := r.conn.stream.Read(buffer)
	r.conn.heard.Store(true)
	return size, err
}

func (c *Conn) readLoop() {
	defer close(c.readerDone)
	reader := msgpack.NewReader(heardReader{c}, msgpack.MaxSize)
	var err error
	for err == nil {
		err = c.readMessage(reader)
	}
	failure := c.fail(streamFailure(err))
	<-c.writerDone
	c.onClose(c, failure)

	c.mu.Lock()
	pending := c.pending
	c.pending, c.waits = nil, 0
	c.mu.Unlock()
	for _, request := range pending {
		request.handle(Reply{Err: failure})
	}
}

func (c *Conn) readMessage(reader *msgpack.Reader) error {
	message, err := reader.Next()
	switch {
	case errors.Is(err, msgpack.ErrTooLarge):
		return c.skipResponse(reader)
	case errors.Is(err, msgpack.ErrMalformed), errors.Is(err, msgpack.ErrTooDeep):
		return errNotRPC
	case err != nil:
		return err
	}
	decoder := msgpack.NewDecoder(message)
	count, err := decoder.ArrayHeader()
	if err != nil {
		return errNotRPC
	}
	switch kind, err := decoder.Uint(); {
	case err == nil && kind == kindResponse && count == 4:
		return c.readResponse(decoder)
	case err == nil && kind == kindNotification && count == 3:
		return c.readNotification(decoder)
	}
	return errNotRPC
}

// skipResponse fails the request of an oversized response, and keeps the connection.
func (c *Conn) skipResponse(reader *msgpack.Reader) error {
	head, err := reader.Skip()
	if err != nil {
		return err
	}
	decoder := msgpack.NewDecoder(head[1:])
	kind, kindErr := decoder.Uint()
	id, idErr := decoder.Uint()
	if kindErr != nil || idErr != nil || kind != kindResponse {
		return errNotRPC
	}
	c.deliver(id, Reply{Err: ErrResponseTooLarge})
	return nil
}

func (c *Conn) readResponse(decoder *msgpack.Decoder) error {
	if decoder.Nil() { // the node could not read a message, and closes the connection
		var problem api.Problem
		if decoder.Decode(&problem) != nil {
			return errNotRPC
		}
		if c.stream == net.Conn(c.socket) && problem.Code == "protocol" && strings.Contains(problem.Detail, "TLS") {
			return errTLSRequired
		}
		return &Failure{NotReady, describe(&problem)}
	}
	id, err := decoder.Uint()
	if err != nil {
		return errNotRPC
	}
	var reply Reply
	if decoder.Nil() {
		reply.Result = append(reply.Result, decoder.Rest()...)
	} else if reply.Problem = new(api.Problem); decoder.Decode(reply.Problem) != nil || reply.Problem.Code == "" {
		return errNotRPC
	}
	c.deliver(id, reply)
	return nil
}

func (c *Conn) readNotification(decoder *msgpack.Decoder) error {
	if method, err := decoder.Text(); err != nil || string(method) != "event" {
		return nil // later versions may add notifications
	}
	if count, err := decoder.ArrayHeader(); err != nil || count != 1 {
		return errNotRPC
	}
	return c.onEvent(c, decoder.Rest())
}

func describe(problem *api.Problem) string {
	if problem.Detail != "" {
		return problem.Detail
	}
	return problem.Title
}
