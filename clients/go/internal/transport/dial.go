package transport

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/clock"
	"rukun.invalid/rukun/internal/msgpack"
)

const (
	connectTimeout      = time.Second
	quickConnectTimeout = 250 * time.Millisecond // while the name has more addresses to try
	handshakeTimeout    = time.Second

	maxHandshakeDoublings = 3
)

var (
	errNoCluster = &Failure{NotReady,
		"a node responds, but has not bootstrapped or joined a cluster yet; run rukun doctor"}
	errNoDocument = &Failure{WrongProtocol, "the response is not a Rukun cluster document"}
)

// Dialer opens connections for one client.
type Dialer struct {
	Name        string
	Credentials *Credentials // nil for plaintext
	// OnEvent gets each encoded event in the connection's goroutine. An error closes the connection.
	OnEvent func(conn *Conn, event []byte) error
	// OnClose is called when a connection has closed, before its pending requests end.
	OnClose func(*Conn, *Failure)
	// LookupHost resolves a name. If nil, the system's resolver does.
	LookupHost func(ctx context.Context, host string) ([]string, error)

	doublings int32 // of handshakeTimeout; atomic
}

// limitHandshake limits one step of a handshake. The limit doubles while steps over TLS time out,
// because a node with a queue of handshakes would otherwise work only on abandoned ones.
func (d *Dialer) limitHandshake(ctx context.Context) (context.Context, func()) {
	doublings := atomic.LoadInt32(&d.doublings)
	limited, cancel := context.WithTimeout(ctx, clock.Stretched(handshakeTimeout)<<doublings)
	return limited, func() {
		if limited.Err() != nil && d.Credentials != nil && doublings < maxHandshakeDoublings {
			atomic.StoreInt32(&d.doublings, doublings+1)
		}
		cancel()
	}
}

// Attempt describes one attempt to reach a node.
type Attempt struct {
	Address string
	Token   string
	Quick   bool   // spend little time on an unresponsive IP address while the name has others
	After   string // start with the IP address that follows this one
}

// Contact is the result of a successful attempt.
type Contact struct {
	Conn *Conn // nil after Fetch
	Info *api.ClusterInfoResponse
	IP   string
}

// Dial connects to an RPC port and returns the node's view of the cluster.
func (d *Dialer) Dial(ctx context.Context, attempt Attempt) (Contact, *Failure) {
	var contact Contact
	failure := d.eachAddress(ctx, attempt, func(ip string, socket *net.TCPConn, stream net.Conn) *Failure {
		conn := startConn(socket, stream, d)
		info, failure := d.hello(ctx, conn, attempt.Token)
		if failure != nil {
			conn.Close()
			return failure
		}
		contact = Contact{conn, info, ip}
		return nil
	})
	return contact, failure
}

// startingAfter rotates a list so that the given item, if present, comes last.
func startingAfter(items []string, last string) []string {
	for i, item := range items {
		if item == last {
			return append(append([]string(nil), items[i+1:]...), items[:i+1]...)
		}
	}
	return items
}

// eachAddress connects to the addresses of a name until use, which owns the socket, succeeds.
// Otherwise it returns the most informative failure.
func (d *Dialer) eachAddress(ctx context.Context, attempt Attempt,
	use func(ip string, socket *net.TCPConn, stream net.Conn) *Failure) *Failure {
	host, port, err := net.SplitHostPort(attempt.Address)
	if err != nil {
		return dialFailure(err)
	}
	lookup := d.LookupHost
	if lookup == nil {
		lookup = net.DefaultResolver.LookupHost
	}
	ips, err := lookup(ctx, host)
	if err != nil {
		return &Failure{Unreachable, "cannot resolve the name: " + err.Error()}
	}
	best, mayRecover := &Failure{Unreachable, "the name has no address"}, false
	for i, ip := range startingAfter(ips, attempt.After) {
		timeout := clock.Stretched(connectTimeout)
		if attempt.Quick && i < len(ips)-1 {
			timeout = quickConnectTimeout
		}
		socket, stream, failure := d.connect(ctx, host, net.JoinHostPort(ip, port), timeout)
		if failure == nil {
			if failure = use(ip, socket, stream); failure == nil {
				return nil
			}
		}
		if failure.Kind >= best.Kind {
			best = failure
		}
		// "localhost" also resolves to ::1, where a node usually does not listen.
		mayRecover = mayRecover || failure.Kind < TLSMismatch && ip != "::1"
	}
	if best.Kind == TLSMismatch && mayRecover {
		return &Failure{NotReady, best.Reason}
	}
	return best
}

func (d *Dialer) connect(ctx context.Context, host, address string, timeout time.Duration) (*net.TCPConn, net.Conn, *Failure) {
	plain, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, nil, dialFailure(err)
	}
	socket := plain.(*net.TCPConn)
	limitRetransmission(socket)
	if d.Credentials == nil {
		return socket, socket, nil
	}
	stream := tls.Client(socket, d.Credentials.configFor(host))
	ctx, cancel := d.limitHandshake(ctx)
	defer cancel()
	if err := stream.HandshakeContext(ctx); err != nil {
		socket.Close()
		return nil, nil, streamFailure(err)
	}
	return socket, stream, nil
}

func (d *Dialer) hello(ctx context.Context, conn *Conn, token string) (*api.ClusterInfoResponse, *Failure) {
	request := Request{Method: "hello", Waits: true} // nothing, not even a ping, may precede its response
	request.Fields.AddInt("protocol", 1)
	request.Fields.AddString("client", d.Name)
	if conn.token = token; token != "" {
		request.Fields.AddString("token", token)
	}
	replies := make(chan Reply, 1)
	if _, err := conn.Send(&request, func(reply Reply) { replies <- reply }); err != nil {
		return nil, conn.fail(streamFailure(err))
	}
	ctx, cancel := d.limitHandshake(ctx)
	defer cancel()
	var reply Reply
	select {
	case reply = <-replies:
	case <-ctx.Done():
		reply.Err = ctx.Err()
	}
	if reply.Err != nil {
		return nil, streamFailure(reply.Err)
	}
	atomic.StoreInt32(&d.doublings, 0)
	if reply.Problem != nil {
		kinds := map[string]FailureKind{"unauthorized": Unauthorized, "protocol": Incompatible}
		kind, isFinal := kinds[reply.Problem.Code]
		if !isFinal {
			kind = NotReady
		}
		return nil, &Failure{kind, describe(reply.Problem)}
	}
	var features struct {
		Node         string `msgpack:"node"`
		Events       bool   `msgpack:"events"`
		MessageBytes int    `msgpack:"message_bytes"`
		MessageDepth int    `msgpack:"message_depth"`
	}
	features.MessageBytes, features.MessageDepth = conn.maxSize, conn.maxDepth
	if msgpack.Unmarshal(reply.Result, &features) != nil {
		return nil, errNoDocument
	}
	conn.node, conn.hasEvents = features.Node, features.Events
	conn.maxSize, conn.maxDepth = features.MessageBytes, features.MessageDepth
	return DecodeCluster(reply.Result)
}

// DecodeCluster decodes a cluster document. It derives Quorum for a node that does not report it.
func DecodeCluster(document []byte) (*api.ClusterInfoResponse, *Failure) {
	var info api.ClusterInfoResponse
	if msgpack.Lookup(document, "cluster") == nil || msgpack.Unmarshal(document, &info) != nil {
		return nil, errNoDocument
	}
	if info.Cluster == "" {
		return nil, errNoCluster
	}
	if msgpack.Lookup(document, "quorum") == nil {
		info.Quorum = true
		for _, group := range info.Groups {
			info.Quorum = info.Quorum && group.Leader != ""
		}
	}
	return &info, nil
}
