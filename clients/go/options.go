package carillon

import (
	"encoding/json"
	"fmt"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

// Option sets a property of an enqueued run.
type Option func(*EnqueueRequest)

// EnqueueRequest is a run to enqueue, as [Middleware] sees it. The fields after Payload are the options of the same
// names, and are nil or empty if they are not set.
type EnqueueRequest struct {
	// Queue is the name of the job. Changing it has no effect.
	Queue   string
	Payload any
	// Headers is a copy of the caller's map, and never nil.
	Headers        map[string]string
	AttemptTimeout *time.Duration
	Retries        *int
	Priority       *int
	Delay          *time.Duration
	At             *time.Time
	Key            string
	KeyFor         *time.Duration
	OnSameKey      KeyPolicy
	ConcurrencyKey string
	Inputs         map[string]string
	RequestID      string
	// Type is set by [OfType], or by the methods of a [Type].
	Type        string
	Retry       *RetryPolicy
	StartWithin *time.Duration
	ExpiresIn   *time.Duration
	Repeated    *bool
}

// runTerms are the fields of an EnqueueRequest that a schedule or a follow-up can have too, besides Type.
var runTerms = []string{"ConcurrencyKey", "Priority", "Retries", "Headers", "Retry", "AttemptTimeout", "StartWithin", "ExpiresIn"}

// Apply sets options, in place of their earlier values.
func (r *EnqueueRequest) Apply(options ...Option) {
	for _, option := range options {
		option(r)
	}
}

// Delay starts the run after a delay. It cannot be combined with [At].
func Delay(delay time.Duration) Option {
	return func(run *EnqueueRequest) { run.Delay = new(max(delay, 0)) }
}

// At starts the run at a time. A time more than a minute in the past is rejected; Delay(time.Until(t)) accepts any.
func At(t time.Time) Option {
	return func(run *EnqueueRequest) { run.At = new(t) }
}

// Key sets the deduplication key. While a run with this key is active, enqueueing returns the ID of that run.
func Key(key string) Option {
	return func(run *EnqueueRequest) { run.Key = key }
}

// KeyFor keeps the deduplication key reserved for at least this long, even after the run has finished.
func KeyFor(period time.Duration) Option {
	return func(run *EnqueueRequest) { run.KeyFor = new(period) }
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
	return func(run *EnqueueRequest) { run.OnSameKey = policy }
}

// ConcurrencyKey makes runs with the same key start in order (FIFO), by default one at a time.
func ConcurrencyKey(key string) Option {
	return func(run *EnqueueRequest) { run.ConcurrencyKey = key }
}

// Priority sets the priority among the waiting runs, from 0 to 9. The highest goes first.
func Priority(priority int) Option {
	return func(run *EnqueueRequest) { run.Priority = new(priority) }
}

// Inputs sets values for the inputs that the job declares.
func Inputs(values map[string]string) Option {
	return func(run *EnqueueRequest) { run.Inputs = values }
}

// AttemptTimeout sets the time limit for each attempt, in place of the job's. A longer one needs the role operator.
func AttemptTimeout(limit time.Duration) Option {
	return func(run *EnqueueRequest) { run.AttemptTimeout = new(limit) }
}

// Retries sets how many times the run is retried, in place of the job's setting.
func Retries(retries int) Option {
	return func(run *EnqueueRequest) { run.Retries = new(retries) }
}

// Retry sets parts of the retry policy, in place of the job's or those of an earlier Retry. For one attempt that is
// repeated only after a crash or a deployment, combine Retries(1) with RetryPolicy{On: []string{"lost"}}.
func Retry(policy RetryPolicy) Option {
	return func(run *EnqueueRequest) { run.Retry = policy.over(run.Retry) }
}

// StartWithin makes the run expire if its first attempt has not started this long after it became due. It then ends
// as [StateMissed].
func StartWithin(limit time.Duration) Option {
	return func(run *EnqueueRequest) { run.StartWithin = new(limit) }
}

// ExpiresIn prevents any attempt, including a retry, from starting later than this after the run became due. The run
// then ends as [StateMissed].
func ExpiresIn(limit time.Duration) Option {
	return func(run *EnqueueRequest) { run.ExpiresIn = new(limit) }
}

// OfType sets the run's type by name. If the name is a constant, prefer a [Type], which also checks the payload.
func OfType(name string) Option {
	return func(run *EnqueueRequest) { run.Type = name }
}

// Headers sets metadata for the handler, such as a tenant or trace ID.
func Headers(values map[string]string) Option {
	return func(run *EnqueueRequest) { run.Headers = values }
}

// RequestID sets the idempotency key, so that the call can be repeated even after the program has restarted. Such a
// call is sent in a request of its own. [Queue.EnqueueMany] rejects this option.
func RequestID(id string) Option {
	return func(run *EnqueueRequest) { run.RequestID = id }
}

// Repeated stores in flag whether the returned ID is that of an existing run with the same [Key] or [RequestID]. The
// flag is valid once the run has been accepted. Give each run its own flag, so do not make this a default of a [Type].
func Repeated(flag *bool) Option {
	return func(run *EnqueueRequest) { run.Repeated = flag }
}

func encodeRun(r *EnqueueRequest) ([]byte, error) {
	payload, err := attempt.MarshalLossless(r.Payload)
	if err != nil {
		return nil, fmt.Errorf("carillon: encoding the payload: %w", err)
	}
	var at string
	if r.At != nil {
		at = r.At.UTC().Format(time.RFC3339Nano)
	}
	return attempt.Marshal(&struct {
		Payload        json.RawMessage   `json:"payload,omitempty"`
		Delay          *duration         `json:"delay,omitempty"`
		At             string            `json:"at,omitempty"`
		Key            string            `json:"key,omitempty"`
		KeyFor         *duration         `json:"key_for,omitempty"`
		OnSameKey      KeyPolicy         `json:"on_same_key,omitempty"`
		ConcurrencyKey string            `json:"concurrency_key,omitempty"`
		Priority       *int              `json:"priority,omitempty"`
		Inputs         map[string]string `json:"inputs,omitempty"`
		AttemptTimeout *duration         `json:"attempt_timeout,omitempty"`
		Retries        *int              `json:"retries,omitempty"`
		Headers        map[string]string `json:"headers,omitempty"`
		Type           string            `json:"type,omitempty"`
		Retry          *RetryPolicy      `json:"retry,omitempty"`
		StartWithin    *duration         `json:"start_within,omitempty"`
		ExpiresIn      *duration         `json:"expires_in,omitempty"`
	}{
		payload, (*duration)(r.Delay), at, r.Key, (*duration)(r.KeyFor), r.OnSameKey, r.ConcurrencyKey,
		r.Priority, r.Inputs, (*duration)(r.AttemptTimeout), r.Retries, r.Headers,
		r.Type, r.Retry, (*duration)(r.StartWithin), (*duration)(r.ExpiresIn),
	})
}
