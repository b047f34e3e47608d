package carillon

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"carillon.invalid/carillon/internal/attempt"
)

// Kinds of failure, for use with [errors.Is]. An [*Error] matches the one that corresponds to its status.
var (
	ErrInvalid      = errors.New("carillon: invalid request")
	ErrUnauthorized = errors.New("carillon: missing, unknown or expired token")
	ErrForbidden    = errors.New("carillon: permission denied")
	ErrNotFound     = errors.New("carillon: not found")
	ErrConflict     = errors.New("carillon: conflict")
	ErrTooLarge     = errors.New("carillon: request too large")
	// ErrOverloaded is backpressure: the queue or the cluster is full. Nothing was done.
	ErrOverloaded = errors.New("carillon: overloaded")
	// ErrUnavailable means that no server could handle the request. A write may have been applied.
	ErrUnavailable = errors.New("carillon: unavailable")
)

// Error is an error response from a server.
type Error struct {
	// Status is the HTTP status.
	Status int `json:"status"`
	// Code is the API error code, such as "not-found". It is empty if a proxy responded.
	Code string `json:"code"`
	// Reason refines some codes, such as "expired" for a run that retention has removed.
	Reason string `json:"reason"`
	// Subject is what the error is about, if the server says so.
	Subject Subject `json:"subject"`
	// Detail is a description for people. Its wording may change.
	Detail string `json:"detail"`
	// Fields lists the validation errors of an invalid request.
	Fields []FieldError `json:"errors"`
}

// Subject identifies what an [Error] is about.
type Subject struct {
	// Kind is "job", "run" and so on.
	Kind string `json:"kind"`
	// Name is its name or ID.
	Name string `json:"name"`
}

// FieldError describes one invalid field of a request.
type FieldError struct {
	Field   string `json:"field"`
	Message string `json:"message"`
	Allowed string `json:"allowed"`
}

func (e *Error) Error() string { return "carillon: " + e.Detail }

// Is reports whether target is the kind of this error, such as [ErrNotFound].
func (e *Error) Is(target error) bool {
	switch e.Status {
	case http.StatusBadRequest:
		return target == ErrInvalid
	case http.StatusUnauthorized:
		return target == ErrUnauthorized
	case http.StatusForbidden:
		return target == ErrForbidden
	case http.StatusNotFound:
		return target == ErrNotFound
	case http.StatusConflict, http.StatusPreconditionFailed, http.StatusUnprocessableEntity:
		return target == ErrConflict
	case http.StatusRequestEntityTooLarge:
		return target == ErrTooLarge
	case http.StatusTooManyRequests:
		return target == ErrOverloaded
	}
	return target == ErrUnavailable && (e.Status >= 500 || e.Status == http.StatusRequestTimeout)
}

// responseError converts an error response, which may be a proxy's rather than a problem document.
func responseError(server string, status int, body []byte) *Error {
	problem := &Error{}
	if json.Unmarshal(body, problem) != nil || problem.Code == "" || problem.Detail == "" {
		problem = &Error{Detail: fmt.Sprintf("%s responded with status %d and no Carillon error", server, status)}
	}
	problem.Status = status
	return problem
}

// isFromProxy reports whether an error response came from something other than a Carillon server.
func isFromProxy(err error) bool {
	var problem *Error
	return errors.As(err, &problem) && problem.Code == ""
}

// isFromServer reports whether the error is the response of a Carillon server.
func isFromServer(err error) bool {
	var problem *Error
	return errors.As(err, &problem) && problem.Code != ""
}

// unavailable wraps a network error.
func unavailable(cause error) error { return fmt.Errorf("%w: %w", ErrUnavailable, cause) }

// RunError reports that a run has finished without success: it failed, was cancelled or was missed.
type RunError struct {
	Run *Run
}

func (e *RunError) Error() string {
	text := fmt.Sprintf("carillon: run %s of %s: %s", e.Run.ID, e.Run.Job, e.Run.State)
	reason := e.Run.Reason
	if count := len(e.Run.Attempts); count > 0 && e.Run.State != StateCancelled && e.Run.Attempts[count-1].Reason != "" {
		reason = e.Run.Attempts[count-1].Reason
	}
	if reason == "" {
		return text
	}
	return text + ": " + reason
}

// ResultOmittedError reports that a run has succeeded, but that its result was not stored, because it is too large or
// has no JSON form.
type ResultOmittedError struct {
	Run *Run
	// Reason says why the result was omitted.
	Reason string
}

func (e *ResultOmittedError) Error() string {
	return fmt.Sprintf("carillon: run %s of %s succeeded, but its result was not stored: %s", e.Run.ID, e.Run.Job, e.Reason)
}

// EnqueueManyError reports the items for which [Queue.EnqueueMany] has no run ID.
type EnqueueManyError struct {
	// Errors has one entry per item, in order. It is nil for an item that was enqueued.
	Errors []error
}

func (e *EnqueueManyError) Error() string {
	failed := e.Unwrap()
	if len(failed) == 0 {
		return "carillon: all runs were enqueued"
	}
	return fmt.Sprintf("%v (%d of %d runs were not enqueued)", failed[0], len(failed), len(e.Errors))
}

// Unwrap returns the errors of the items that failed.
func (e *EnqueueManyError) Unwrap() []error {
	var failed []error
	for _, err := range e.Errors {
		if err != nil {
			failed = append(failed, err)
		}
	}
	return failed
}

// PanicError is the failure of a handler that panicked or called runtime.Goexit. Its field Value is the argument of
// panic, or nil after Goexit, and Stack is the goroutine's stack trace.
type PanicError = attempt.PanicError
