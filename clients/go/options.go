package rukun

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"rukun.invalid/rukun/internal/secret"
	"rukun.invalid/rukun/internal/transport"
)

const (
	maxDeadline   = 10 * time.Minute
	maxNameSize   = 127
	clusterIDSize = 32
)

// Option configures Connect. An option overrides its environment variable.
type Option func(*config)

type config struct {
	endpoints     string
	cluster       string
	token         tokenSource
	ca, cert, key string
	tls           *tls.Config
	deadline      time.Duration
	sessionTTL    time.Duration
	name          string
	sessionName   string // also has the process and the host
	injectHeaders func(context.Context, map[string]string)
	lazy          bool
	staleReads    bool
	onState       func(StateChange)
	onCall        func(context.Context, CallInfo)
	patience      time.Duration // see cluster.Config
}

// WithEndpoints sets the addresses of one or more nodes, such as "10.0.0.1:7500", "tls://node-1:7500"
// or "http://node-1:7400". The default is RUKUN_ENDPOINTS, or else the local machine.
func WithEndpoints(endpoints ...string) Option {
	return func(c *config) { c.endpoints = strings.Join(endpoints, ",") + "," } // never selects the default
}

// WithCluster makes the client use only the cluster with this ID, or a restore of it. The default
// is RUKUN_CLUSTER. An empty ID allows any cluster.
func WithCluster(id string) Option { return func(c *config) { c.cluster = id } }

// WithCA sets the PEM file with the CA certificates to trust, and enables TLS unless an endpoint
// starts with tcp:// or http://. The default is RUKUN_CA, or else the system's CAs.
func WithCA(path string) Option { return func(c *config) { c.ca = path } }

// WithClientCert sets the PEM files with the certificate and key for mTLS, and enables TLS as
// WithCA does. The defaults are RUKUN_CERT and RUKUN_KEY. Changed files take effect on the next
// connection.
func WithClientCert(certPath, keyPath string) Option {
	return func(c *config) { c.cert, c.key = certPath, keyPath }
}

// WithTLSConfig enables TLS with the given settings. It replaces RUKUN_CA, RUKUN_CERT and
// RUKUN_KEY, and any earlier WithCA or WithClientCert. If settings is nil, it has no effect.
func WithTLSConfig(settings *tls.Config) Option {
	return func(c *config) {
		if settings != nil {
			c.tls, c.ca, c.cert, c.key = settings, "", "", ""
		}
	}
}

// WithDeadline sets the time limit of Connect and of each call, in addition to the time that the
// call is meant to wait. The default is 10 seconds, and the maximum 10 minutes.
func WithDeadline(deadline time.Duration) Option { return func(c *config) { c.deadline = deadline } }

// WithSessionTTL sets how long locks outlive a crashed or partitioned client, from 1 second to
// 1 hour. The default is 10 seconds.
func WithSessionTTL(ttl time.Duration) Option { return func(c *config) { c.sessionTTL = ttl } }

// WithName sets the name that identifies the client to operators. The default is the program's
// name and process ID.
func WithName(name string) Option { return func(c *config) { c.name = name } }

// WithLazyConnect makes Connect return without contacting the cluster, so that a program can start
// during an outage. The client connects in the background, and calls wait as in any other outage.
func WithLazyConnect() Option { return func(c *config) { c.lazy = true } }

// WithStaleReads lets a node serve cache reads from its own copy. They then need no quorum, and can
// miss the writes of other clients. They still reflect all that this client has written or read.
func WithStaleReads() Option { return func(c *config) { c.staleReads = true } }

func newConfig(options []Option) (config, error) {
	c := config{
		endpoints: os.Getenv("RUKUN_ENDPOINTS"), cluster: os.Getenv("RUKUN_CLUSTER"), token: tokenFromEnvironment(),
		ca: os.Getenv("RUKUN_CA"), cert: os.Getenv("RUKUN_CERT"), key: os.Getenv("RUKUN_KEY"),
		deadline: 10 * time.Second, sessionTTL: 10 * time.Second, patience: 2 * time.Second,
	}
	for _, option := range options {
		option(&c)
	}
	var tokenErr error
	c.token.fixed, tokenErr = secret.ParseToken(c.token.fixed)
	switch {
	case c.deadline < time.Millisecond || c.deadline > maxDeadline:
		return c, newError(ErrOutOfBounds, "WithDeadline: %v is out of range (1ms to 10m)", c.deadline)
	case c.sessionTTL < time.Second || c.sessionTTL > time.Hour:
		return c, newError(ErrOutOfBounds, "WithSessionTTL: %v is out of range (1s to 1h)", c.sessionTTL)
	case c.cluster != "" && (len(c.cluster) != clusterIDSize || strings.Trim(c.cluster, "0123456789abcdef") != ""):
		return c, newError(ErrInvalid, "cluster: expected the 32 lowercase hex digits of the ID that rukun cluster info shows; check RUKUN_CLUSTER")
	case tokenErr != nil:
		return c, newError(ErrInvalid, "token: the option or RUKUN_TOKEN %v", tokenErr)
	case len(c.token.fixed) > maxTokenSize:
		return c, newError(ErrOutOfBounds, "token: longer than %d bytes; check RUKUN_TOKEN", maxTokenSize)
	case len(c.name) > maxNameSize || !utf8.ValidString(c.name):
		return c, newError(ErrOutOfBounds, "WithName: %.40q is not UTF-8 of at most %d bytes", c.name, maxNameSize)
	}
	c.setNames()
	return c, nil
}

// setNames makes the session name PROGRAM.PID@HOST, in parentheses after the name if there is one.
func (c *config) setNames() {
	program := "go"
	if len(os.Args) > 0 {
		program = strings.ToValidUTF8(filepath.Base(os.Args[0]), "?")
	}
	process := fmt.Sprintf("%.28s.%d", program, os.Getpid())
	c.sessionName = process
	if host, err := os.Hostname(); err == nil && utf8.ValidString(host) {
		c.sessionName += fmt.Sprintf("@%.64s", host)
	}
	if c.name == "" {
		c.name = process
	} else {
		c.sessionName = c.name + " (" + c.sessionName + ")"
	}
}

// network returns the endpoints, and the credentials if the client uses TLS.
func (c *config) network() ([]transport.Endpoint, *transport.Credentials, error) {
	list := c.endpoints
	if list == "" {
		list = transport.DefaultEndpoints(transport.IsListening)
	}
	endpoints, err := transport.ParseEndpoints(list)
	if err != nil {
		return nil, nil, newError(ErrInvalid, "endpoints: %v", err)
	}
	useTLS := c.ca != "" || c.cert != "" || c.key != "" || c.tls != nil
	for _, endpoint := range endpoints {
		if endpoint.Plaintext && c.tls != nil {
			return nil, nil, newError(ErrInvalid, "endpoints: cannot use tcp:// or http:// with WithTLSConfig")
		}
		useTLS = (useTLS || endpoint.TLS) && !endpoint.Plaintext
	}
	if !useTLS {
		return endpoints, nil, nil
	}
	credentials, err := transport.NewCredentials(c.tls, c.ca, c.cert, c.key)
	if err != nil {
		return nil, nil, newError(ErrInvalid, "%v", err)
	}
	return endpoints, credentials, nil
}
