package rukun

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rukun.invalid/rukun/api"
	"rukun.invalid/rukun/internal/secret"
)

// Outcome says whether a failed call may have taken effect.
type Outcome string

const (
	// OutcomeNotDone means that the call had no effect.
	OutcomeNotDone Outcome = "not_done"
	// OutcomeUnknown means that the call may have taken effect, or may still do so.
	OutcomeUnknown Outcome = "unknown"
)

// Error is the type of the errors that this package returns.
//
// errors.Is matches its Code. It also matches ErrUnknownOutcome whenever the outcome is unknown,
// whatever the code, and the error of the context if that ended the call.
type Error struct {
	Code      Code
	Outcome   Outcome
	Retryable bool   // the same call can succeed later
	Detail    string // what failed; the wording can change between versions
	Field     string // the request field that caused the error, if any
	Node      string // the node that responded, if any

	RetryAfter time.Duration       // suggested delay before a retry, if any
	Version    int64               // current version of the cache entry, with ErrVersionMismatch
	Holders    []api.ProblemHolder // holders of the lock, with ErrLockHeld
	Cycle      []api.ProblemEdge   // who waits for whom, with ErrDeadlock

	cause error
	// isTokenLate marks a rejected token that its file or function may still replace.
	isTokenLate bool
	// resolved is closed once a failed consume has left no deliveries behind. It can be nil.
	resolved <-chan struct{}
}

func (e *Error) Error() string {
	if e.Outcome == OutcomeUnknown && e.Code != ErrUnknownOutcome {
		return fmt.Sprintf("rukun: %s (%s, outcome unknown)", e.Detail, string(e.Code))
	}
	return fmt.Sprintf("rukun: %s (%s)", e.Detail, string(e.Code))
}

// Is reports whether target is the error's code, or ErrUnknownOutcome for an unknown outcome.
func (e *Error) Is(target error) bool {
	code, isCode := target.(Code)
	return isCode && (code == e.Code || code == ErrUnknownOutcome && e.Outcome == OutcomeUnknown)
}

// Unwrap returns the error of the context if that ended the call, and otherwise nil.
func (e *Error) Unwrap() error { return e.cause }

// Error makes a code a target for errors.Is.
func (c Code) Error() string {
	if info, known := codeTable[c]; known {
		return "rukun: " + info.title
	}
	return "rukun: " + string(c)
}

func newError(code Code, format string, args ...any) *Error {
	err := &Error{
		Code: code, Outcome: OutcomeNotDone, Retryable: codeTable[code].retryable,
		Detail: secret.Mask(fmt.Sprintf(format, args...)),
	}
	if code == ErrUnknownOutcome {
		err.Outcome = OutcomeUnknown
	}
	return err
}

func problemError(problem *api.Problem, node string) *Error {
	detail := problem.Detail
	if detail == "" {
		detail = problem.Title
	}
	err := newError(Code(problem.Code), "%s", detail)
	if problem.Outcome == string(OutcomeUnknown) {
		err.Outcome = OutcomeUnknown
	}
	err.Retryable, err.Field, err.Node = problem.Retryable, problem.Field, node
	err.RetryAfter = time.Duration(problem.RetryAfterMs) * time.Millisecond
	err.Version, err.Holders, err.Cycle = problem.Version, problem.Holders, problem.Cycle
	return err
}

// contextError describes a context that has ended.
func contextError(ctx context.Context) *Error {
	err := newError(ErrCancelled, "%v", ctx.Err())
	err.cause = ctx.Err()
	return err
}

func closedError() *Error { return newError(ErrClosed, "client is closed") }

// withCode returns a copy of the error with another code.
func (e *Error) withCode(code Code) *Error {
	changed := *e
	changed.Code, changed.Retryable = code, codeTable[code].retryable
	return &changed
}

// withUnknownOutcome marks the error of an operation of which a part may have taken effect.
func withUnknownOutcome(err error) error {
	var known *Error
	if !errors.As(err, &known) {
		return err
	}
	changed := *known
	changed.Outcome = OutcomeUnknown
	return &changed
}

// asError returns nil for nil and for errors of other packages.
func asError(err error) *Error {
	var known *Error
	if errors.As(err, &known) {
		return known
	}
	return nil
}

// codeOf returns "" for nil and for errors of other packages.
func codeOf(err error) Code {
	if known := asError(err); known != nil {
		return known.Code
	}
	return ""
}

func maskSecrets(text string) string { return secret.Mask(text) }
