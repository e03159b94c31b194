package transport

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/msgpack"
)

const (
	fetchTimeout = 2 * time.Second
	maxFetchSize = 4 << 20
)

// Fetch asks an HTTP port for the cluster document, which has the RPC addresses.
func (d *Dialer) Fetch(ctx context.Context, attempt Attempt) (Contact, *Failure) {
	var contact Contact
	failure := d.eachAddress(ctx, attempt, func(ip string, socket *net.TCPConn, stream net.Conn) (failure *Failure) {
		ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
		closed := make(chan struct{})
		go func() {
			<-ctx.Done()
			socket.Close()
			close(closed)
		}()
		contact.IP = ip
		if contact.Info, failure = d.get(stream, attempt); failure != nil && ctx.Err() != nil {
			failure = streamFailure(ctx.Err())
		}
		cancel()
		<-closed
		return failure
	})
	return contact, failure
}

func (d *Dialer) get(stream net.Conn, attempt Attempt) (*api.ClusterInfoResponse, *Failure) {
	request := &http.Request{
		URL: &url.URL{Host: attempt.Address, Path: "/cluster"}, Header: http.Header{"Accept": {"application/json"}}, Close: true,
	}
	if attempt.Token != "" {
		request.Header.Set("Authorization", "Bearer "+attempt.Token)
	}
	_ = request.Write(stream) // the read fails too, after the node's explanation
	reader := bufio.NewReader(io.LimitReader(stream, maxFetchSize))
	if _, err := reader.Peek(1); err != nil {
		return nil, streamFailure(err)
	}
	response, err := http.ReadResponse(reader, request)
	if err != nil {
		return nil, &Failure{WrongProtocol, "the response is not HTTP"}
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, streamFailure(err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, d.statusFailure(response.StatusCode, body)
	}
	document, err := msgpack.AppendValue(nil, json.RawMessage(body))
	if err != nil {
		return nil, errNoDocument
	}
	return DecodeCluster(document)
}

func (d *Dialer) statusFailure(status int, body []byte) *Failure {
	var problem struct{ Detail string }
	reason := fmt.Sprintf("GET /cluster returned %d", status)
	if json.Unmarshal(body, &problem) == nil && problem.Detail != "" {
		reason += ": " + problem.Detail
	}
	switch {
	case status == http.StatusUnauthorized:
		return &Failure{Unauthorized, reason}
	case status == http.StatusBadRequest && d.Credentials == nil && strings.Contains(problem.Detail, "TLS"):
		return errTLSRequired
	}
	return &Failure{NotReady, reason}
}
