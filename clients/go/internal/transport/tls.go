package transport

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"rukun.invalid/rukun/internal/secret"
)

// Credentials provides the TLS configuration of each new connection.
type Credentials struct {
	base          *tls.Config
	ca, cert, key string // paths; empty if not set

	mu      sync.Mutex
	current *tls.Config
}

// NewCredentials returns credentials that add the given PEM files to base, which may be nil.
func NewCredentials(base *tls.Config, ca, cert, key string) (*Credentials, error) {
	if cert == "" && key != "" {
		return nil, errors.New("cert: required when key is set; check RUKUN_CERT and RUKUN_KEY")
	}
	if key == "" {
		key = cert
	}
	if base == nil {
		base = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	c := &Credentials{base: base.Clone(), ca: trim(ca), cert: trim(cert), key: trim(key)}
	var err error
	if c.current, err = c.load(); err != nil {
		return nil, err
	}
	return c, nil
}

func trim(path string) string { return strings.Trim(path, secret.Spaces) }

// readPEM reads a file. Its errors never repeat a key that was given in place of a path.
func readPEM(option, path, variables string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil && isContents(path) {
		return nil, fmt.Errorf("%s: expected the path of a PEM file, got its contents; check %s", option, variables)
	}
	if err != nil && strings.IndexAny(path, `~"'`) == 0 {
		return nil, fmt.Errorf("%s: %.200s: %w; ~ and quotes are not expanded, so give the full path in %s",
			option, path, errors.Unwrap(err), variables)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %.200s: %w; check %s", option, path, errors.Unwrap(err), variables)
	}
	data = bytes.ReplaceAll(data, []byte("\ufeff"), nil)
	if err := checkPEM(data); err != nil {
		return nil, fmt.Errorf("%s: %s: %w; check %s", option, path, err, variables)
	}
	return data, nil
}

// checkPEM finds the corrupt blocks that the standard library would skip silently.
func checkPEM(data []byte) error {
	if bytes.HasPrefix(data, []byte("\xff\xfe")) || bytes.HasPrefix(data, []byte("\xfe\xff")) {
		return errors.New("the file is UTF-16; save it as UTF-8")
	}
	begins, valid := bytes.Count(data, []byte("-----BEGIN")), 0
	if begins == 0 {
		return errors.New("the file has no PEM certificate or key; convert DER with openssl x509 -inform DER " +
			"or openssl pkey -inform DER, and PKCS #7 with openssl pkcs7 -print_certs")
	}
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "PKCS7" {
			return errors.New("the file is PKCS #7; convert it with openssl pkcs7 -print_certs")
		}
		if _, err := x509.ParseCertificate(block.Bytes); err == nil || block.Type != "CERTIFICATE" {
			valid++
		}
	}
	if valid != begins || valid != bytes.Count(data, []byte("-----END")) {
		return errors.New("a PEM block is truncated, corrupt, indented or on one line; copy the file again")
	}
	return nil
}

// isContents recognizes PEM text, and PEM or DER in base64, which is how secret stores export them.
func isContents(text string) bool {
	const derSequence, minKeySize = 0x30, 48
	decoded, _ := base64.StdEncoding.DecodeString(text) // the part before an error is enough
	return strings.Contains(text, "-----BEGIN") || bytes.Contains(decoded, []byte("-----BEGIN")) ||
		len(decoded) >= minKeySize && decoded[0] == derSequence
}

func (c *Credentials) load() (*tls.Config, error) {
	config := c.base.Clone()
	if c.ca != "" {
		authorities, err := readPEM("ca", c.ca, "RUKUN_CA")
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, fmt.Errorf("ca: %s: the file has no PEM certificate; check RUKUN_CA", c.ca)
		}
	}
	if c.cert == "" {
		return config, nil
	}
	const variables = "RUKUN_CERT and RUKUN_KEY"
	cert, err := readPEM("cert", c.cert, variables)
	if err != nil {
		return nil, err
	}
	key, err := readPEM("key", c.key, variables)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("cert: %s with key %s: %w; check %s", c.cert, c.key, err, variables)
	}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return config, nil
}

// configFor reads the files again. While they are invalid, such as halfway through a rotation,
// it uses their last valid contents.
func (c *Credentials) configFor(host string) *tls.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	if config, err := c.load(); err == nil {
		c.current = config
	}
	config := c.current.Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = strings.Cut(host, "%") // an IPv6 zone is not part of the name
	}
	return config
}
