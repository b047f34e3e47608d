package carillon

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// QueueCounts is the result of [Queue.Counts].
type QueueCounts struct {
	Waiting  int `json:"waiting"`
	Delayed  int `json:"delayed"`
	Retrying int `json:"retrying"`
	Running  int `json:"running"`
	// Failed counts the failures that are kept until they are retried or discarded.
	Failed  int `json:"failed"`
	Workers int `json:"workers"`
	Slots   int `json:"slots"`
	// WaitingSince is when the oldest waiting run started waiting, and Why describes its blocker.
	WaitingSince time.Time `json:"waiting_since"`
	Why          string    `json:"why"`
	InPerMinute  float64   `json:"in_per_minute"`
	OutPerMinute float64   `json:"out_per_minute"`
	// Paused is nil unless the queue is paused.
	Paused *Pause `json:"paused"`
	// PausedTypes has the types that [Type.Pause] has paused.
	PausedTypes []PausedType `json:"paused_types"`
}

// PausedType is the pause of one type.
type PausedType struct {
	Type  string `json:"type"`
	Pause Pause  `json:"pause"`
}

// Pause describes a pause. Without Until, it lasts until [Queue.Resume].
type Pause struct {
	Reason string    `json:"reason"`
	Until  time.Time `json:"until"`
}

// Failures is a page of kept failures, newest first.
type Failures struct {
	// Count is the number of matching failures on all pages.
	Count int `json:"count"`
	// Groups has them by error, largest first, on the first page.
	Groups []FailureGroup `json:"groups"`
	Items  []Failure      `json:"items"`
	// Next is the cursor of the next page, or empty.
	Next string `json:"next"`
}

// FailureGroup counts the failures with the same error. Its ID is the value of the selector field group.
type FailureGroup struct {
	ID    string `json:"id"`
	Error string `json:"error"`
	Count int    `json:"count"`
	// Type is the type of the group's runs, or empty.
	Type string `json:"type"`
}

// Failure is a failed run that can be retried.
type Failure struct {
	RunID    string    `json:"run"`
	Group    string    `json:"group"`
	Error    string    `json:"error"`
	FailedAt time.Time `json:"failed_at"`
	// Type is the type of the run, or empty.
	Type string `json:"type"`
}

// PurgeOptions are the options of [Queue.Purge].
type PurgeOptions struct {
	// Only is "waiting", "delayed" or "retrying". Default: all three.
	Only           string
	DeletePayloads bool
}

// Counts returns the number of runs by state, the throughput and the number of workers. A queue that does not exist
// yet is empty.
func (q *Queue[P, R]) Counts(ctx context.Context) (counts QueueCounts, err error) {
	err = q.do(ctx, http.MethodGet, "queues", "", url.Values{"consistent": {"true"}, "missing": {"empty"}}, &counts)
	return counts, err
}

// Failures lists the kept failures. The query may be nil; its fields are group, since, until, key, run, limit and cursor.
func (q *Queue[P, R]) Failures(ctx context.Context, query url.Values) (page Failures, err error) {
	all := url.Values{"consistent": {"true"}, "missing": {"empty"}}
	maps.Copy(all, query)
	err = q.do(ctx, http.MethodGet, "queues", "/failures", all, &page)
	return page, err
}

// Runs is [Client.Runs] for this queue, for example to retry or discard its failures.
func (q *Queue[P, R]) Runs(selector Selector) *Selection {
	own := Selector{}
	maps.Copy(own, selector)
	own["job"] = q.name
	return q.client.Runs(own)
}

// Purge cancels the waiting, delayed and retrying runs, and returns their number. None of them starts afterwards.
func (q *Queue[P, R]) Purge(ctx context.Context, options PurgeOptions) (int, error) {
	query := url.Values{"delete_payloads": {strconv.FormatBool(options.DeletePayloads)}}
	if options.Only != "" {
		query.Set("only", options.Only)
	}
	var purge struct{ Runs int }
	err := q.do(ctx, http.MethodPost, "queues", "/purge", q.withType(query), &purge)
	return purge.Runs, err
}

// Pause lets running attempts finish. New runs are accepted, and wait until the pause ends.
func (q *Queue[P, R]) Pause(ctx context.Context, pause Pause) error {
	query := url.Values{}
	if pause.Reason != "" {
		query.Set("reason", pause.Reason)
	}
	if !pause.Until.IsZero() {
		query.Set("until", pause.Until.UTC().Format(time.RFC3339Nano))
	}
	return q.do(ctx, http.MethodPost, "jobs", "/pause", q.withType(query), nil)
}

// Resume ends the queue's pause. A paused type stays paused until [Type.Resume].
func (q *Queue[P, R]) Resume(ctx context.Context) error {
	return q.do(ctx, http.MethodPost, "jobs", "/resume", q.withType(url.Values{}), nil)
}

// withType limits a request to the type, if the queue is the handle of one.
func (q *Queue[P, R]) withType(query url.Values) url.Values {
	if q.runType != nil {
		query.Set("type", q.runType.name)
	}
	return query
}

func (q *Queue[P, R]) do(ctx context.Context, method, collection, action string, query url.Values, result any) error {
	path, err := resourcePath(collection, q.name)
	if err != nil {
		return err
	}
	return q.client.Do(ctx, method, path+action+"?"+query.Encode(), nil, result)
}
