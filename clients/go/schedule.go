package carillon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

// Schedule enqueues a run at each of its scheduled times. Only Key and Schedule are required.
type Schedule[P any] struct {
	// Key identifies the schedule within its queue: any text of up to 255 bytes.
	Key string `json:"key"`
	// Schedule is a cron expression or a descriptor, such as "0 8 * * *" or "@every 5m".
	Schedule string `json:"schedule"`
	// Timezone is an IANA time zone. Default: the queue's.
	Timezone string `json:"timezone,omitempty"`
	Payload  P      `json:"payload"`

	// A schedule follows its queue's time zone, calendars, DST rule, jitter and catch-up policy, except for those set here.
	// If the queue's concurrency is forbid, a time is skipped while this schedule's previous run is active.
	// NoInherit turns all of that off.
	NoInherit bool `json:"-"`
	// Deprecated: Inherit is the default.
	Inherit bool `json:"-"`

	// These fields have the same meaning as in a job.
	Calendars     []string      `json:"calendars,omitzero"`
	OnClosed      string        `json:"on_closed,omitempty"`
	ClockChange   ClockChange   `json:"clock_change,omitzero"`
	Jitter        time.Duration `json:"jitter,omitempty"`
	StartsAt      time.Time     `json:"starts_at,omitzero"`
	ExpiresAt     time.Time     `json:"expires_at,omitzero"`
	CatchUp       string        `json:"catch_up,omitempty"`
	CatchUpWithin time.Duration `json:"catch_up_within,omitempty"`

	// These fields apply to each run, like the options of the same names.
	Priority       *int              `json:"priority,omitempty"`
	ConcurrencyKey string            `json:"concurrency_key,omitempty"`
	Headers        map[string]string `json:"headers,omitempty"`
	AttemptTimeout time.Duration     `json:"attempt_timeout,omitempty"`
	Retries        *int              `json:"retries,omitempty"`
	Type           string            `json:"type,omitempty"`
	Retry          *RetryPolicy      `json:"retry,omitempty"`
	StartWithin    time.Duration     `json:"start_within,omitempty"`
	ExpiresIn      time.Duration     `json:"expires_in,omitempty"`

	// Next is the next scheduled time, or zero if there is none. [Queue.Schedules] sets it, and saving ignores it.
	Next time.Time `json:"next,omitzero"`
}

// ClockChange is the daylight saving time (DST) policy of a schedule, with the values of the job field clock_change.
type ClockChange struct {
	Missing  string `json:"missing,omitempty"`
	Repeated string `json:"repeated,omitempty"`
}

// ScheduleOutcome is the effect of saving a schedule.
type ScheduleOutcome string

// The effects of saving a schedule.
const (
	ScheduleCreated   ScheduleOutcome = "created"
	ScheduleUpdated   ScheduleOutcome = "updated"
	ScheduleUnchanged ScheduleOutcome = "unchanged"
)

// wireSchedule shadows the fields that the API represents differently.
type wireSchedule[P any] struct {
	Schedule[P]
	Payload        json.RawMessage `json:"payload"`
	Jitter         duration        `json:"jitter,omitempty"`
	CatchUpWithin  duration        `json:"catch_up_within,omitempty"`
	AttemptTimeout duration        `json:"attempt_timeout,omitempty"`
	StartWithin    duration        `json:"start_within,omitempty"`
	ExpiresIn      duration        `json:"expires_in,omitempty"`
	Inherit        *bool           `json:"inherit,omitempty"`
}

// Schedule creates a schedule, or replaces the one with the same key. Saving an identical schedule changes nothing.
func (q *Queue[P, R]) Schedule(ctx context.Context, schedule Schedule[P]) (ScheduleOutcome, error) {
	outcomes, err := q.ScheduleMany(ctx, []Schedule[P]{schedule})
	if err != nil {
		return "", err
	}
	return outcomes[0], nil
}

// ScheduleMany saves any number of schedules in order, in as many requests as necessary. After an error it returns the
// outcomes of those that were saved before it, and the call can safely be repeated.
func (q *Queue[P, R]) ScheduleMany(ctx context.Context, schedules []Schedule[P]) ([]ScheduleOutcome, error) {
	encoded := make([][]byte, len(schedules))
	for index, schedule := range schedules {
		if q.runType != nil {
			defaults := q.runType.request(schedule.Payload, nil)
			schedule = schedule.withDefaults(defaults)
			q.client.warnOfDropped(ctx, "a schedule", defaults, runTerms...)
		}
		var err error
		if encoded[index], err = encodeSchedule(schedule); err != nil {
			return nil, fmt.Errorf("carillon: encoding schedule %q: %w", schedule.Key, err)
		}
	}
	var outcomes []ScheduleOutcome
	for len(outcomes) < len(encoded) {
		part := firstBatch(encoded[len(outcomes):])
		body := json.RawMessage(fmt.Appendf(nil, `{"schedules":[%s]}`, bytes.Join(part, []byte(","))))
		var answer struct {
			Schedules []struct{ Outcome ScheduleOutcome }
		}
		if err := q.callSchedules(ctx, http.MethodPut, nil, body, &answer); err != nil {
			if len(outcomes) > 0 {
				err = fmt.Errorf("%w (in the request that starts at item %d)", err, len(outcomes))
			}
			return outcomes, err
		}
		if len(answer.Schedules) != len(part) {
			return outcomes, fmt.Errorf("carillon: the response has %d schedules instead of %d", len(answer.Schedules), len(part))
		}
		for _, saved := range answer.Schedules {
			outcomes = append(outcomes, saved.Outcome)
		}
	}
	return outcomes, nil
}

// Schedules iterates over the schedules whose keys start with the prefix, in key order, and fetches pages as needed.
// A failed request ends the iteration with its error. A schedule whose payload does not decode comes with an error,
// and the iteration continues.
func (q *Queue[P, R]) Schedules(ctx context.Context, prefix string) iter.Seq2[Schedule[P], error] {
	return func(yield func(Schedule[P], error) bool) {
		query := q.withType(url.Values{"consistent": {"true"}, "limit": {"1000"}, "missing": {"empty"}})
		if prefix != "" {
			query.Set("prefix", prefix)
		}
		for {
			var page struct {
				Items []wireSchedule[P]
				Next  string
			}
			if err := q.callSchedules(ctx, http.MethodGet, query, nil, &page); err != nil {
				yield(Schedule[P]{}, err)
				return
			}
			for _, item := range page.Items {
				if !yield(item.decode()) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			query.Set("cursor", page.Next)
		}
	}
}

// Unschedule removes the key's schedules of all types, and reports whether one existed.
func (q *Queue[P, R]) Unschedule(ctx context.Context, key string) (bool, error) {
	var answer struct{ Removed bool }
	err := q.callSchedules(ctx, http.MethodDelete, q.withType(url.Values{"key": {key}}), nil, &answer)
	return answer.Removed, err
}

func (q *Queue[P, R]) callSchedules(ctx context.Context, method string, query url.Values, body, result any) error {
	path, err := resourcePath("queues", q.name)
	if err != nil {
		return err
	}
	if path += "/schedules"; query != nil {
		path += "?" + query.Encode()
	}
	return q.client.Do(ctx, method, path, body, result)
}

func (s Schedule[P]) withDefaults(defaults *EnqueueRequest) Schedule[P] {
	s.Type, s.ConcurrencyKey = cmp.Or(s.Type, defaults.Type), cmp.Or(s.ConcurrencyKey, defaults.ConcurrencyKey)
	s.Priority, s.Retries = cmp.Or(s.Priority, defaults.Priority), cmp.Or(s.Retries, defaults.Retries)
	s.Headers, s.Retry = merged(defaults.Headers, s.Headers), s.Retry.over(defaults.Retry)
	if defaults.AttemptTimeout != nil {
		s.AttemptTimeout = cmp.Or(s.AttemptTimeout, *defaults.AttemptTimeout)
	}
	if defaults.StartWithin != nil {
		s.StartWithin = cmp.Or(s.StartWithin, *defaults.StartWithin)
	}
	if defaults.ExpiresIn != nil {
		s.ExpiresIn = cmp.Or(s.ExpiresIn, *defaults.ExpiresIn)
	}
	return s
}

func encodeSchedule[P any](s Schedule[P]) ([]byte, error) {
	payload, err := attempt.MarshalLossless(s.Payload)
	if err != nil {
		return nil, err
	}
	s.Next = time.Time{}
	var inherit *bool
	if s.Inherit || s.NoInherit {
		inherit = new(!s.NoInherit)
	}
	return attempt.Marshal(wireSchedule[P]{
		s, payload, duration(s.Jitter), duration(s.CatchUpWithin), duration(s.AttemptTimeout), duration(s.StartWithin),
		duration(s.ExpiresIn), inherit,
	})
}

func (w wireSchedule[P]) decode() (Schedule[P], error) {
	s := w.Schedule
	if w.Inherit != nil {
		s.Inherit, s.NoInherit = *w.Inherit, !*w.Inherit
	}
	s.Jitter, s.AttemptTimeout = time.Duration(w.Jitter), time.Duration(w.AttemptTimeout)
	s.CatchUpWithin, s.StartWithin = time.Duration(w.CatchUpWithin), time.Duration(w.StartWithin)
	s.ExpiresIn = time.Duration(w.ExpiresIn)
	if len(w.Payload) > 0 {
		if err := json.Unmarshal(w.Payload, &s.Payload); err != nil {
			return s, fmt.Errorf("carillon: decoding the payload of schedule %q: %w", s.Key, err)
		}
	}
	return s, nil
}
