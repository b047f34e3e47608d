package carillon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"
)

// Handler processes one attempt of a run. Its return value becomes the run's result. An error or a panic fails the
// attempt, which is retried according to the job; see [Permanent], [RetryAfter], [RetryExactly] and [Snooze]
// for the alternatives.
//
// The context ends when the attempt must stop, and has the job's timeout as its deadline. [context.Cause] returns
// [ErrStopped], [ErrLeaseExpired], [ErrShutdown] or [context.DeadlineExceeded].
type Handler[P, R any] func(ctx context.Context, task *Task[P]) (R, error)

// The causes for which a handler's context ends.
var (
	// ErrStopped means that the run was cancelled.
	ErrStopped      = errors.New("carillon: the run was cancelled")
	ErrLeaseExpired = errors.New("carillon: the lease of the attempt expired")
	ErrShutdown     = errors.New("carillon: the worker shut down")
)

// Task is the attempt that a [Handler] processes. Its methods, functions and Output are safe for concurrent use.
type Task[P any] struct {
	Payload P
	// Queue is the name of the job.
	Queue string
	// Type is the type of the run, or empty.
	Type string
	// RunID is the ID that Enqueue returned. All attempts of a run share it, so it can serve as an idempotency key.
	RunID string
	// ExecutionID identifies this attempt.
	ExecutionID string
	// Attempt is the number of this attempt, from 1.
	Attempt int
	// IsLastAttempt reports that no retry follows if this attempt fails.
	IsLastAttempt bool
	// Retries is the run's own setting, or else the job's.
	Retries int
	// RetriesUsed is how many retries the run has used. Unlike Attempt, it does not count snoozes and deployments.
	RetriesUsed int
	// EnqueuedAt is when the run was created.
	EnqueuedAt time.Time
	// Timeout is the time limit of this attempt, or zero if it has none.
	Timeout time.Duration
	// Fence is a fencing token, which increases with each attempt.
	Fence int64
	// ScheduledAt is the scheduled time of the run, or zero if it has none.
	ScheduledAt time.Time
	// ScheduleKey is the key of the queue schedule that enqueued the run, or empty.
	ScheduleKey string
	// Event is the name of the webhook event that triggered this run, or empty.
	Event string
	// Parents are the runs of other jobs that triggered this run.
	Parents []Parent
	// Workflow is the workflow run that this run belongs to, or nil.
	Workflow *Workflow
	// Batch is the batch whose end started this run, or nil.
	Batch *EndedBatch
	// Headers are the headers that the run was enqueued with, or nil.
	Headers map[string]string
	// Traceparent is the W3C trace context that the handler's span should have as its parent, or empty.
	Traceparent string
	// Checkpoint is what earlier attempts of the run saved last, or nil. [Task.LoadCheckpoint] decodes it.
	Checkpoint json.RawMessage

	// Output appends to the run's output. Writes never block or fail.
	Output io.Writer
	// Progress reports progress from 0 to 100, with a description that may be empty.
	Progress func(percent int, text string)
	// Save buffers a checkpoint for the run's next attempt: up to 16 KiB of JSON, or nil to delete it. The latest
	// value is written at most every five seconds, and before a failure, a snooze or a hand-back is reported. Save fails
	// with [ErrInvalid] if the value is too large, and with [ErrConflict] if the attempt is known
	// to have lost its run. A write that fails later is a warning in the run's output.
	Save func(value any) error
	// SaveAndWait is like Save, but writes at once, and returns when this checkpoint or a newer one is durable.
	SaveAndWait func(ctx context.Context, value any) error
}

// Parent is a finished run on which a run depends.
type Parent struct {
	Job    string          `json:"job"`
	RunID  string          `json:"run"`
	State  State           `json:"state"`
	Result json.RawMessage `json:"result"`
	// ResultOmitted reports that Result is null only because the parent's result was too large or not JSON.
	ResultOmitted bool `json:"result_omitted,omitempty"`
}

// Workflow is what all runs of a workflow run inherit from its root.
type Workflow struct {
	ID string `json:"id"`
	// LogicalTime is the time that the workflow run is for, such as the root's scheduled time.
	LogicalTime time.Time `json:"logical_time"`
	// LogicalDate is the date of LogicalTime in the root job's time zone, such as "2026-12-01".
	LogicalDate string `json:"logical_date"`
	// Inputs are the inputs of the root run. Each is a string, a float64 or a bool.
	Inputs map[string]any `json:"inputs"`
}

// EndedBatch is a batch whose runs have all ended.
type EndedBatch struct {
	ID string `json:"id"`
	// Queue is the job of the batch's runs.
	Queue     string `json:"job"`
	Runs      int    `json:"runs"`
	Succeeded int    `json:"succeeded"`
	Failed    int    `json:"failed"`
	Cancelled int    `json:"cancelled"`
	Missed    int    `json:"missed"`
	// Refused counts the runs of the request that were refused. They are not among Runs.
	Refused int `json:"refused"`
}

// IsFinal reports whether a handler's error fails the run for good: it is [Permanent], or this is the last attempt. It is
// false for nil, a [Snooze] and an attempt that the worker hands back. Pass the context of the handler or middleware.
func (t *Task[P]) IsFinal(ctx context.Context, err error) bool {
	cause := context.Cause(ctx)
	if err == nil || errors.As(err, new(*SnoozeError)) || errors.Is(cause, ErrShutdown) || errors.Is(cause, ErrLeaseExpired) {
		return false
	}
	return t.IsLastAttempt || errors.As(err, new(*PermanentError))
}

// LoadCheckpoint decodes Checkpoint into the value that target points to. Without a checkpoint it changes nothing.
func (t *Task[P]) LoadCheckpoint(target any) error {
	if t.Checkpoint == nil {
		return nil
	}
	if err := json.Unmarshal(t.Checkpoint, target); err != nil {
		return fmt.Errorf("carillon: decoding the checkpoint: %w", err)
	}
	return nil
}

// Logf appends a line to the run's output.
func (t *Task[P]) Logf(format string, args ...any) {
	io.WriteString(t.Output, strings.TrimSuffix(fmt.Sprintf(format, args...), "\n")+"\n")
}

// Logger returns a logger that writes text lines to the run's output.
func (t *Task[P]) Logger() *slog.Logger { return slog.New(slog.NewTextHandler(t.Output, nil)) }

// PermanentError fails a run without further retries. Create it with [Permanent].
type PermanentError struct{ Err error }

// Permanent wraps a handler's error so that the run fails without further retries. It returns nil if err is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &PermanentError{err}
}

func (e *PermanentError) Error() string { return e.Err.Error() }
func (e *PermanentError) Unwrap() error { return e.Err }

// RetryAfterError fails an attempt and delays its retry. Create it with [RetryAfter] or [RetryExactly].
type RetryAfterError struct {
	Delay time.Duration
	Err   error
	// Exact reports that Delay replaces the backoff, instead of being its minimum.
	Exact bool
}

// RetryAfter wraps a handler's error so that the retry waits for at least the delay, up to a day. It returns nil if
// err is nil.
func RetryAfter(delay time.Duration, err error) error {
	if err == nil {
		return nil
	}
	return &RetryAfterError{Delay: delay, Err: err}
}

// RetryExactly is like [RetryAfter], but the delay replaces the backoff and its jitter.
func RetryExactly(delay time.Duration, err error) error {
	if err == nil {
		return nil
	}
	return &RetryAfterError{Delay: delay, Err: err, Exact: true}
}

func (e *RetryAfterError) Error() string { return e.Err.Error() }
func (e *RetryAfterError) Unwrap() error { return e.Err }

// SnoozeError ends an attempt without using up a retry. Create it with [Snooze].
type SnoozeError struct{ Delay time.Duration }

// Snooze returns an error with which a handler ends its attempt without using up a retry. The run starts again after
// the delay, at most a day.
func Snooze(delay time.Duration) error { return &SnoozeError{delay} }

func (e *SnoozeError) Error() string { return "snoozed" }
