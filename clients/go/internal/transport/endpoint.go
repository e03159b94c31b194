package transport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

const (
	rpcPort      = "7500"
	httpPort     = "7400"
	maxEndpoints = 32
)

// Endpoint is an address at which a client can discover the cluster.
type Endpoint struct {
	Address   string // host:port
	HTTP      bool   // HTTP is tried before RPC
	TLS       bool   // the scheme requires TLS
	Plaintext bool   // the scheme rules out TLS
}

var schemes = map[string]Endpoint{
	"tcp":   {Plaintext: true},
	"tls":   {TLS: true},
	"http":  {HTTP: true, Plaintext: true},
	"https": {HTTP: true, TLS: true},
}

// ParseEndpoints parses a list of endpoints. It ignores the quotes and invisible characters that
// come with pasted text.
func ParseEndpoints(list string) ([]Endpoint, error) {
	words := strings.FieldsFunc(list, func(r rune) bool {
		return r <= ' ' || strings.ContainsRune(",;\"'`\ufeff\u00a0\u200b\u201c\u201d\u2018\u2019", r)
	})
	if len(words) == 0 {
		return nil, errors.New("the list is empty; set RUKUN_ENDPOINTS to host:port")
	}
	if len(words) > maxEndpoints {
		return nil, fmt.Errorf("at most %d are allowed, got %d", maxEndpoints, len(words))
	}
	endpoints := make([]Endpoint, len(words))
	hasTLS, hasPlaintext := false, false
	for i, word := range words {
		endpoint, err := parseEndpoint(word)
		if err != nil {
			return nil, fmt.Errorf("%.64q %w", word, err)
		}
		endpoints[i] = endpoint
		hasTLS = hasTLS || endpoint.TLS
		hasPlaintext = hasPlaintext || endpoint.Plaintext
	}
	if hasTLS && hasPlaintext {
		return nil, errors.New("cannot mix TLS (tls://, https://) and plaintext (tcp://, http://)")
	}
	return endpoints, nil
}

func parseEndpoint(text string) (Endpoint, error) {
	var endpoint Endpoint
	scheme, rest, hasScheme := strings.Cut(text, "://")
	if hasScheme {
		var known bool
		if endpoint, known = schemes[strings.ToLower(scheme)]; !known {
			return endpoint, errors.New("has an unknown scheme; use tcp://, tls://, http:// or https://")
		}
		text = rest
	}
	text = strings.TrimRight(text, "/")
	if strings.Contains(text, "/") {
		return endpoint, errors.New("must not contain a path")
	}
	if text == "" || text[0] == ':' && !strings.HasPrefix(text, "::") {
		return endpoint, errors.New("has no host")
	}
	host, port, hasPort, valid := splitAddress(text)
	switch {
	case !valid:
		return endpoint, errors.New("is not a valid address; use host:port or http://host:port")
	case hasPort:
		if port = normalizePort(port); port == "" {
			return endpoint, errors.New("has an invalid port; use 1 to 65535")
		}
	case endpoint.HTTP:
		port = httpPort
	case hasScheme || strings.ContainsAny(host, ".:") || strings.EqualFold(host, "localhost"):
		port = rpcPort
	default: // a single word is more often a mistake than a host
		return endpoint, fmt.Errorf("has no port; try %.40s:%s", host, rpcPort)
	}
	endpoint.HTTP = endpoint.HTTP || !hasScheme && port == httpPort
	endpoint.Address = net.JoinHostPort(host, port)
	return endpoint, nil
}

func splitAddress(text string) (host, port string, hasPort, valid bool) {
	if text[0] == '[' {
		host, rest, closed := strings.Cut(text[1:], "]")
		return host, strings.TrimPrefix(rest, ":"), rest != "",
			closed && isIPv6(host) && (rest == "" || rest[0] == ':')
	}
	if strings.Count(text, ":") < 2 {
		host, port, hasPort = strings.Cut(text, ":")
		return host, port, hasPort, isHost(host)
	}
	// Without brackets, the last part of an IPv6 address is a port only if it looks like one.
	colon := strings.LastIndexByte(text, ':')
	host, port = text[:colon], text[colon+1:]
	if len(port) >= 4 && normalizePort(port) != "" && isIPv6(host) {
		return host, port, true, true
	}
	return text, "", false, isIPv6(text)
}

// normalizePort returns "" for an invalid port.
func normalizePort(text string) string {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return ""
	}
	return strconv.FormatUint(port, 10)
}

func isIPv6(host string) bool {
	address, err := netip.ParseAddr(host)
	return err == nil && address.Is6() && hasOnlyNameCharacters(address.Zone())
}

func hasOnlyNameCharacters(text string) bool {
	return strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == ""
}

// isHost accepts IPv4 addresses and DNS names, including the underscores of container names.
func isHost(host string) bool {
	if strings.Trim(host, "0123456789.") == "" {
		_, err := netip.ParseAddr(host)
		return err == nil
	}
	for _, label := range strings.Split(strings.TrimSuffix(host, "."), ".") {
		if label == "" || len(label) > 63 {
			return false
		}
	}
	return len(host) <= 253 && hasOnlyNameCharacters(host)
}

// DefaultEndpoints returns the standard port of the local machine, or the ports of a development
// cluster if only those are in use.
func DefaultEndpoints(isListening func(address string) bool) string {
	const standard = "127.0.0.1:" + rpcPort
	development := []string{"127.0.0.1:7501", "127.0.0.1:7502", "127.0.0.1:7503"}
	if !isListening(standard) {
		for _, address := range development {
			if isListening(address) {
				return strings.Join(development, ",")
			}
		}
	}
	return standard
}

// IsListening reports whether a local address accepts connections or has a full backlog.
func IsListening(address string) bool {
	socket, err := net.DialTimeout("tcp", address, 200*time.Millisecond)
	if err == nil {
		socket.Close()
	}
	return err == nil || isTimeout(err)
}
