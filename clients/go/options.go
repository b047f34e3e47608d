package carillon

import (
	"encoding/json"
	"fmt"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

// Option sets a property of an enqueued run.
type Option func(*runFields)

// runFields is one run of an enqueue request.
type runFields struct {
	Payload        json.RawMessage   `json:"payload,omitempty"`
	Delay          string            `json:"delay,omitempty"`
	At             string            `json:"at,omitempty"`
	Key            string            `json:"key,omitempty"`
	KeyFor         string            `json:"key_for,omitempty"`
	OnSameKey      KeyPolicy         `json:"on_same_key,omitempty"`
	ConcurrencyKey string            `json:"concurrency_key,omitempty"`
	Priority       *int              `json:"priority,omitempty"`
	Inputs         map[string]string `json:"inputs,omitempty"`
	AttemptTimeout string            `json:"attempt_timeout,omitempty"`
	Retries        *int              `json:"retries,omitempty"`
	Headers        map[string]string `json:"headers,omitempty"`
	requestID      string
}

// Delay starts the run after a delay. It cannot be combined with [At].
func Delay(delay time.Duration) Option {
	return func(run *runFields) { run.Delay = formatDuration(max(delay, 0)) }
}

// At starts the run at a time. A time more than a minute in the past is rejected; Delay(time.Until(t)) accepts any.
func At(t time.Time) Option {
	return func(run *runFields) { run.At = t.UTC().Format(time.RFC3339Nano) }
}

// Key sets the deduplication key. While a run with this key is active, enqueueing returns the ID of that run.
func Key(key string) Option {
	return func(run *runFields) { run.Key = key }
}

// KeyFor keeps the deduplication key reserved for at least this long, even after the run has finished.
func KeyFor(period time.Duration) Option {
	return func(run *runFields) { run.KeyFor = formatDuration(period) }
}

// KeyPolicy is what happens if an active run has the same deduplication key.
type KeyPolicy string

const (
	// Keep leaves the existing run as it is. It is the default.
	Keep KeyPolicy = "keep"
	// Update gives the existing run the new payload and priority, if it has not started.
	Update KeyPolicy = "update"
	// Postpone is like Update, but also moves the run to the new time (debounce).
	Postpone KeyPolicy = "postpone"
	// Replace cancels the existing run and creates a new one.
	Replace KeyPolicy = "replace"
)

// OnSameKey sets what happens if an active run has the same [Key].
func OnSameKey(policy KeyPolicy) Option {
	return func(run *runFields) { run.OnSameKey = policy }
}

// ConcurrencyKey makes runs with the same key start in order (FIFO), by default one at a time.
func ConcurrencyKey(key string) Option {
	return func(run *runFields) { run.ConcurrencyKey = key }
}

// Priority sets the priority among the waiting runs, from 0 to 9. The highest goes first.
func Priority(priority int) Option {
	return func(run *runFields) { run.Priority = &priority }
}

// Inputs sets values for the inputs that the job declares.
func Inputs(values map[string]string) Option {
	return func(run *runFields) { run.Inputs = values }
}

// AttemptTimeout sets the time limit for each attempt, in place of the job's. A longer one needs the role operator.
func AttemptTimeout(limit time.Duration) Option {
	return func(run *runFields) { run.AttemptTimeout = formatDuration(limit) }
}

// Retries sets how many times the run is retried, in place of the job's setting.
func Retries(retries int) Option {
	return func(run *runFields) { run.Retries = &retries }
}

// Headers sets metadata for the handler, such as a tenant or trace ID.
func Headers(values map[string]string) Option {
	return func(run *runFields) { run.Headers = values }
}

// RequestID sets the idempotency key, so that the call can be repeated even after the program has restarted. Such a
// call is sent in a request of its own. [Queue.EnqueueMany] rejects this option.
func RequestID(id string) Option {
	return func(run *runFields) { run.requestID = id }
}

func encodeRun(payload any, options []Option) (encoded []byte, requestID string, err error) {
	var run runFields
	for _, option := range options {
		option(&run)
	}
	if run.Payload, err = attempt.Marshal(payload); err != nil {
		return nil, "", fmt.Errorf("carillon: encoding the payload: %w", err)
	}
	encoded, err = attempt.Marshal(&run)
	return encoded, run.requestID, err
}
