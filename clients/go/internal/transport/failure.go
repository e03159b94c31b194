package transport

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
)

// FailureKind classifies a failed connection by what the client should do next.
type FailureKind int

// The kinds of failures, from the least to the most informative.
const (
	Unreachable   FailureKind = iota // nothing accepted the connection
	WrongProtocol                    // the port did not respond in the protocol that was tried
	NotReady                         // a node responded, but cannot serve the client yet
	TLSMismatch                      // the TLS settings of the client and the node disagree
	Incompatible                     // the node does not support the protocol version
	Unauthorized                     // the node rejected the token
	NoToken                          // the token file or callback failed
)

// Failure describes why a connection could not be opened, or why it closed.
type Failure struct {
	Kind   FailureKind
	Reason string
}

func (f *Failure) Error() string { return f.Reason }

// IsTimeout reports whether the address was silent, as opposed to refusing the connection.
func (f *Failure) IsTimeout() bool { return *f == *errDialTimeout || *f == *errNoResponse }

var (
	errDialTimeout = &Failure{Unreachable, "connection timed out"}
	errNoResponse  = &Failure{WrongProtocol, "no response"}
)

var errTLSRequired = &Failure{TLSMismatch,
	"the port requires TLS; use tls:// or https:// in RUKUN_ENDPOINTS and set RUKUN_CA"}

func isTimeout(err error) bool {
	var netErr net.Error
	return errors.As(err, &netErr) && netErr.Timeout()
}

func dialFailure(err error) *Failure {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return &Failure{Unreachable, "Connection refused"}
	case isTimeout(err):
		return errDialTimeout
	}
	return &Failure{Unreachable, err.Error()}
}

// streamFailure explains an error of the TLS handshake or of a later read.
func streamFailure(err error) *Failure {
	var (
		failure *Failure
		header  tls.RecordHeaderError
		opErr   *net.OpError
	)
	switch {
	case errors.As(err, &failure):
		return failure
	case strings.Contains(err.Error(), "x509: "): // platform verifiers return untyped errors
		return &Failure{TLSMismatch,
			"the node's certificate is not accepted: " + err.Error() + "; " + certificateRemedy(err)}
	case errors.As(err, &header):
		return &Failure{TLSMismatch, "the port does not use TLS; use tcp:// or http:// in RUKUN_ENDPOINTS"}
	case errors.As(err, &opErr) && opErr.Op == "remote error":
		return alertFailure(opErr.Err.Error())
	case isTimeout(err):
		return errNoResponse
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		return &Failure{WrongProtocol, "connection closed by the node"}
	}
	return &Failure{WrongProtocol, err.Error()}
}

func certificateRemedy(err error) string {
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, new(x509.HostnameError)):
		return "use a host from the certificate in RUKUN_ENDPOINTS"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "check the clock, or renew the certificate"
	}
	return "set RUKUN_CA to the cluster's CA certificate"
}

// alertFailure explains a TLS alert by its text, because crypto/tls does not export the type.
func alertFailure(alert string) *Failure {
	switch {
	case strings.Contains(alert, "certificate"):
		return &Failure{TLSMismatch,
			"the node requires a valid client certificate (" + alert + "); set RUKUN_CERT and RUKUN_KEY"}
	case strings.Contains(alert, "user canceled"):
		return &Failure{NotReady, "too many unauthenticated connections from this address; retry later"}
	}
	return &Failure{NotReady, alert}
}
