package rukun

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"rukun.invalid/rukun/internal/secret"
	"rukun.invalid/rukun/internal/transport"
)

const (
	maxTokenSize     = 255
	maxTokenFileSize = 4096
	minSecretSize    = 16
)

// WithToken sets the access token. The default is RUKUN_TOKEN, or else the file RUKUN_TOKEN_FILE.
// Of WithToken, WithTokenFile and WithTokenFunc, the last one applies.
func WithToken(token string) Option {
	return func(c *config) { c.token = tokenSource{fixed: token} }
}

// WithTokenFile reads the access token from a file, so that a rotation needs no restart. The client
// reads the file for every connection attempt, and again when a node rejects the token.
func WithTokenFile(path string) Option { return func(c *config) { c.token = tokenFile(path) } }

// WithTokenFunc gets the access token from a function, whenever WithTokenFile would read the file.
// That can be many times per second during an outage, so the function should cache the token. It is
// called concurrently, must return when ctx ends, and must not use the client.
func WithTokenFunc(token func(ctx context.Context) (string, error)) Option {
	const name = "the WithTokenFunc callback"
	return func(c *config) {
		c.token = tokenSource{read: token, name: name, advice: "return a valid token from " + name}
	}
}

type tokenSource struct {
	fixed  string
	read   func(context.Context) (string, error) // nil if the token is fixed
	name   string                                // what read reads, for error messages
	advice string                                // what to do if a node rejects the token from read
}

func tokenFromEnvironment() tokenSource {
	token := strings.Trim(os.Getenv("RUKUN_TOKEN"), secret.Spaces)
	if path := os.Getenv("RUKUN_TOKEN_FILE"); token == "" && path != "" {
		return tokenFile(path)
	}
	return tokenSource{fixed: token}
}

// shownPath hides the name of a missing file, if that can be a misplaced token.
func shownPath(path string) string {
	if _, err := os.Stat(path); err == nil || len(path) < minSecretSize || path[0] == '/' || path[0] == '.' {
		return path
	}
	return "***"
}

func tokenFile(path string) tokenSource {
	shown := shownPath(path)
	name, advice := fmt.Sprintf("the token file %q", shown), fmt.Sprintf("write a valid token to %q", shown)
	return tokenSource{name: name, advice: advice, read: func(context.Context) (string, error) {
		file, err := os.Open(path)
		if err != nil {
			return "", &os.PathError{Op: "open", Path: shown, Err: errors.Unwrap(err)}
		}
		defer file.Close()
		content, err := io.ReadAll(io.LimitReader(file, maxTokenFileSize+1))
		if len(content) > maxTokenFileSize {
			return "", fmt.Errorf("it is larger than %d bytes", maxTokenFileSize)
		}
		return string(content), err
	}}
}

// reader returns a function that gets the current token.
func (s tokenSource) reader(timeout time.Duration) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		if s.read == nil {
			return s.fixed, nil
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		text, err := s.read(ctx)
		if err != nil {
			return "", fmt.Errorf("cannot get the token from %s: %w", s.name, err)
		}
		token, err := secret.ParseToken(text)
		switch {
		case err != nil:
			return "", fmt.Errorf("the text from %s %w", s.name, err)
		case token == "":
			return "", fmt.Errorf("the token from %s is empty", s.name)
		case len(token) > maxTokenSize:
			return "", fmt.Errorf("the token from %s is longer than %d bytes; provide only the token", s.name, maxTokenSize)
		}
		return token, nil
	}
}

func (c *Client) unauthorizedError(failure *transport.Failure) *Error {
	switch {
	case c.tokenAdvice != "":
		return newError(ErrUnauthorized, "%s; %s", failure.Reason, c.tokenAdvice)
	case strings.Contains(failure.Reason, "RUKUN_TOKEN"):
		return newError(ErrUnauthorized, "%s", failure.Reason)
	}
	return newError(ErrUnauthorized, "%s; set RUKUN_TOKEN to a valid token", failure.Reason)
}

// mayGetNewToken reports whether the token comes from a file or function that has worked before.
func (c *Client) mayGetNewToken() bool { return c.tokenAdvice != "" && c.cluster.HasJoined() }
