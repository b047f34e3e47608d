package carillon

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

// NoRetries is the value of Retries that disables retries. Zero leaves the field unset.
const NoRetries = -1

// QueueOptions are the job fields that [OpenQueue] sets. A field with its zero value is left as it is, or gets the
// queue default if the queue is new.
type QueueOptions struct {
	// Retries is the number of attempts after the first, or [NoRetries].
	Retries int
	// Backoff sets the delays between attempts.
	Backoff Backoff
	// Timeout is the time limit of each attempt.
	Timeout time.Duration
	// Lease is how long a worker may be silent before its attempts are lost: 15 seconds to an hour.
	Lease time.Duration
	// MaxBacklog is the number of waiting and delayed runs at which enqueueing fails with [ErrOverloaded].
	MaxBacklog int
	// KeyConcurrency is how many runs with the same [ConcurrencyKey] may execute at once.
	KeyConcurrency int
	// Limits is how many units of each concurrency limit a run holds.
	Limits map[string]int
	// Tags selects the workers that have all of these tags.
	Tags map[string]string
	// Fields sets any job field by its name in the API, such as "key_rate", and takes precedence. Nil resets a field.
	// Values of type time.Duration are converted.
	Fields map[string]any
}

// Backoff is an exponential backoff: each delay is Factor times the previous one, up to MaxDelay.
type Backoff struct {
	Delay    time.Duration
	Factor   float64
	MaxDelay time.Duration
	// Jitter is the fraction, up to 1, by which each delay is shortened at most, or [NoJitter]. It spreads the retries of
	// runs that failed together.
	Jitter float64
}

// Job is a job definition for [Client.PutJob]. A field with its zero value gets the server's default.
type Job struct {
	Name string
	// Schedule is a cron expression or a descriptor, such as "0 3 * * *", "@every 5m" or "@manually".
	Schedule string
	// Timezone is the IANA time zone of the schedule.
	Timezone string
	// Command is a shell command. Set either this or Executor.
	Command string
	// Executor runs the job, such as "worker" or "http".
	Executor       string
	ExecutorConfig map[string]any
	// Targets is how many of the matching nodes run the job.
	Targets int
	// Tags selects the nodes or workers that have all of these tags.
	Tags map[string]string
	// Retries is the number of attempts after the first.
	Retries int
	Backoff Backoff
	// Timeout is the time limit of each attempt.
	Timeout time.Duration
	// Fields sets any job field by its name in the API, such as "concurrency", and takes precedence. Values of type
	// time.Duration are converted.
	Fields map[string]any
}

// PutJob creates a job, or replaces the job with the same name.
func (c *Client) PutJob(ctx context.Context, job Job) error {
	shared := QueueOptions{Retries: job.Retries, Backoff: job.Backoff, Timeout: job.Timeout, Tags: job.Tags}
	fields := shared.fields()
	set(fields, "name", job.Name)
	set(fields, "schedule", job.Schedule)
	set(fields, "timezone", job.Timezone)
	set(fields, "command", job.Command)
	set(fields, "executor", job.Executor)
	setMap(fields, "executor_config", job.ExecutorConfig)
	set(fields, "targets", job.Targets)
	maps.Copy(fields, job.Fields)
	return c.saveJob(ctx, http.MethodPost, "/v1/jobs", fields)
}

func (c *Client) saveJob(ctx context.Context, method, path string, fields map[string]any) error {
	body, err := attempt.Marshal(withDurationsAsText(fields))
	if err != nil {
		return fmt.Errorf("carillon: encoding the request: %w", err)
	}
	return c.Do(ctx, method, path, json.RawMessage(body), nil)
}

func (o QueueOptions) fields() map[string]any {
	fields, retry := map[string]any{}, map[string]any{}
	if o.Retries != 0 {
		fields["retries"] = max(o.Retries, 0)
	}
	set(retry, "delay", o.Backoff.Delay)
	set(retry, "factor", o.Backoff.Factor)
	set(retry, "max_delay", o.Backoff.MaxDelay)
	set(retry, "jitter", wireJitter(o.Backoff.Jitter))
	setMap(fields, "retry", retry)
	set(fields, "timeout", o.Timeout)
	set(fields, "lease", o.Lease)
	set(fields, "max_backlog", o.MaxBacklog)
	set(fields, "key_concurrency", o.KeyConcurrency)
	setMap(fields, "limits", o.Limits)
	setMap(fields, "tags", o.Tags)
	maps.Copy(fields, o.Fields)
	return fields
}

func set[T comparable](fields map[string]any, name string, value T) {
	var zero T
	if value != zero {
		fields[name] = value
	}
}

func setMap[T any](fields map[string]any, name string, value map[string]T) {
	if len(value) > 0 {
		fields[name] = value
	}
}

// withDurationsAsText returns a copy, because encoding/json would write a time.Duration as nanoseconds.
func withDurationsAsText(fields map[string]any) map[string]any {
	converted := maps.Clone(fields)
	for name, value := range fields {
		switch value := value.(type) {
		case time.Duration:
			converted[name] = formatDuration(value)
		case map[string]any:
			converted[name] = withDurationsAsText(value)
		}
	}
	return converted
}
