package transport

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"rukun.invalid/rukun/internal/msgpack"
)

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

// newCertificate writes a self-signed certificate for 127.0.0.1 and its key to one PEM file.
func newCertificate(t *testing.T, validFor time.Duration) string {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(validFor), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	cert := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))})...)
	path := filepath.Join(t.TempDir(), "cert.pem")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// listenTLS returns the port of a node that responds to hello.
func listenTLS(t *testing.T, certPath string, clients tls.ClientAuthType) string {
	listener := must(tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(certPath, certPath))}, ClientAuth: clients,
	}))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
			if _, err := msgpack.NewReader(socket, 1024).Next(); err == nil {
				_, _ = socket.Write(must(msgpack.Marshal([]any{1, pingID + 1, nil, map[string]any{"cluster": "c"}})))
			}
			socket.Close()
		}
	}()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	return port
}

// dial returns "" on success. Every name resolves to the given loopback addresses.
func dial(credentials *Credentials, address string, ips ...string) string {
	dialer := Dialer{
		Credentials: credentials, OnClose: func(*Conn, *Failure) {},
		LookupHost: func(context.Context, string) ([]string, error) { return append(ips, "127.0.0.1"), nil },
	}
	contact, failure := dialer.Dial(context.Background(), Attempt{Address: address, Quick: true})
	if failure != nil {
		return failure.Reason
	}
	contact.Conn.Close()
	return ""
}

func TestTLSFailuresNameTheirRemedy(t *testing.T) {
	valid, other, expired := newCertificate(t, time.Hour), newCertificate(t, time.Hour), newCertificate(t, -time.Hour)
	for _, test := range []struct {
		server, ca, cert, host string
		clients                tls.ClientAuthType
		want                   string
	}{
		{valid, valid, "", "127.0.0.1", tls.NoClientCert, ""},
		{valid, valid, other, "127.0.0.1", tls.RequireAnyClientCert, ""},
		{valid, valid, "", "127.0.0.1", tls.RequireAnyClientCert, "the node requires a valid client certificate"},
		{valid, other, "", "127.0.0.1", tls.NoClientCert, "set RUKUN_CA"},
		{valid, valid, "", "node-1", tls.NoClientCert, "use a host from the certificate"},
		{expired, expired, "", "127.0.0.1", tls.NoClientCert, "renew the certificate"},
	} {
		address := test.host + ":" + listenTLS(t, test.server, test.clients)
		got := dial(must(NewCredentials(nil, test.ca, test.cert, "")), address)
		if !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("got %q, want %q", got, test.want)
		}
	}
}

func TestChangedCertificateFilesApplyToTheNextConnection(t *testing.T) {
	server, ca := newCertificate(t, time.Hour), newCertificate(t, time.Hour)
	address := "127.0.0.1:" + listenTLS(t, server, tls.NoClientCert)
	credentials := must(NewCredentials(nil, ca, "", ""))
	if dial(credentials, address) == "" {
		t.Fatal("trusted the wrong CA")
	}
	for _, contents := range [][]byte{must(os.ReadFile(server)), []byte("half-written")} {
		if err := os.WriteFile(ca, contents, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := dial(credentials, address); got != "" {
			t.Fatal(got)
		}
	}
}

func TestEveryAddressOfANameIsTried(t *testing.T) {
	cert := newCertificate(t, time.Hour)
	address := "127.0.0.1:" + listenTLS(t, cert, tls.NoClientCert)
	if got := dial(must(NewCredentials(nil, cert, "", "")), address, "127.0.0.2"); got != "" {
		t.Fatal(got)
	}
}

func TestInvalidCredentialFiles(t *testing.T) {
	cert, other := newCertificate(t, time.Hour), newCertificate(t, time.Hour)
	for want, paths := range map[string][3]string{
		"no such file":             {cert + ".missing", "", ""},
		"has no PEM certificate":   {os.DevNull, "", ""},
		"required when key is set": {"", "", cert},
		"does not match":           {"", cert, other},
		"got its contents":         {"", cert, string(must(os.ReadFile(cert)))},
	} {
		_, err := NewCredentials(nil, paths[0], paths[1], paths[2])
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "BEGIN") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAnErrorDoesNotRepeatAKeyInBase64(t *testing.T) {
	cert := newCertificate(t, time.Hour)
	contents := must(os.ReadFile(cert))
	block, _ := pem.Decode(contents)
	for _, data := range [][]byte{contents, block.Bytes} {
		key := base64.StdEncoding.EncodeToString(data)
		if _, err := NewCredentials(nil, "", cert, key); err == nil || strings.Contains(err.Error(), key[:40]) {
			t.Errorf("got %v", err)
		}
	}
}

func TestADialStartsAfterTheAddressThatWasLeft(t *testing.T) {
	ips := []string{"a", "b", "c"}
	for after, want := range map[string]string{"": "abc", "a": "bca", "c": "abc", "gone": "abc"} {
		if got := strings.Join(startingAfter(ips, after), ""); got != want {
			t.Errorf("after %q: got %s, want %s", after, got, want)
		}
	}
}
