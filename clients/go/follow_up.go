package carillon

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"

	"carillon.invalid/carillon/internal/attempt"
)

// FollowUp is a job that starts once when all runs of a batch have ended. Its handler finds the batch in Task.Batch.
type FollowUp struct {
	Job     string            `json:"job"`
	Payload any               `json:"payload,omitempty"`
	Inputs  map[string]string `json:"inputs,omitempty"`
	// Type is the type of the follow-up's run. [Type.FollowUp] sets it.
	Type string `json:"type,omitempty"`
	// OnlyIf is [StateSucceeded] to start the follow-up only if every run of the batch was accepted and succeeded.
	OnlyIf State `json:"only_if,omitempty"`

	// The default options of its type, or nil.
	defaults *EnqueueRequest
}

// IfSucceeded returns a copy of the follow-up that starts only if every run of the batch was accepted and succeeded.
func (f FollowUp) IfSucceeded() FollowUp {
	f.OnlyIf = StateSucceeded
	return f
}

// withTerms returns the follow-up as it is sent, with the defaults of its type.
func (f FollowUp) withTerms() any {
	d := cmp.Or(f.defaults, &EnqueueRequest{})
	return struct {
		FollowUp
		ConcurrencyKey string            `json:"concurrency_key,omitempty"`
		Priority       *int              `json:"priority,omitempty"`
		AttemptTimeout *duration         `json:"attempt_timeout,omitempty"`
		Retries        *int              `json:"retries,omitempty"`
		Headers        map[string]string `json:"headers,omitempty"`
		Retry          *RetryPolicy      `json:"retry,omitempty"`
		StartWithin    *duration         `json:"start_within,omitempty"`
		ExpiresIn      *duration         `json:"expires_in,omitempty"`
	}{
		f, d.ConcurrencyKey, d.Priority, (*duration)(d.AttemptTimeout), d.Retries, d.Headers, d.Retry,
		(*duration)(d.StartWithin), (*duration)(d.ExpiresIn),
	}
}

// BatchResult is the outcome of one run of a batch.
type BatchResult[R any] struct {
	RunID string `json:"run"`
	// State is "expired" if the run is no longer retained.
	State         State  `json:"state"`
	Result        R      `json:"result"`
	ResultOmitted bool   `json:"result_omitted"`
	Error         string `json:"error"`
}

// EnqueueManyThen is like [Queue.EnqueueMany], with a follow-up. The items must fit into one request: 10,000 runs
// in 2 MiB. Without items, the follow-up starts at once.
func (q *Queue[P, R]) EnqueueManyThen(ctx context.Context, items []Item[P], then FollowUp) ([]string, error) {
	if len(items) == 0 {
		return q.sendThen(ctx, nil, then)
	}
	return q.client.wrapEnqueue(func(ctx context.Context, requests []*EnqueueRequest) ([]string, error) {
		return q.sendThen(ctx, requests, then)
	})(ctx, q.requestsOf(items))
}

func (q *Queue[P, R]) sendThen(ctx context.Context, requests []*EnqueueRequest, then FollowUp) ([]string, error) {
	path, err := resourcePath("jobs", q.name)
	if err != nil {
		return nil, err
	}
	runs, err := encodeMany[json.RawMessage](requests)
	if err != nil {
		return nil, err
	}
	if then.Payload != nil {
		if then.Payload, err = attempt.MarshalLossless(then.Payload); err != nil {
			return nil, fmt.Errorf("carillon: encoding the payload of the follow-up: %w", err)
		}
	}
	if then.defaults != nil {
		q.client.warnOfDropped(ctx, "a follow-up", then.defaults, slices.Concat(runTerms, []string{"Inputs"})...)
	}
	var answer struct{ Runs []runOutcome }
	if err := q.client.Do(ctx, http.MethodPost, path+"/runs", map[string]any{"runs": runs, "then": then.withTerms()}, &answer); err != nil {
		return nil, err
	}
	if len(answer.Runs) != len(runs) {
		return nil, fmt.Errorf("carillon: the response has %d runs instead of %d", len(answer.Runs), len(runs))
	}
	ids, failures := make([]string, len(runs)), make([]error, len(runs))
	for index, outcome := range answer.Runs {
		ids[index], failures[index] = outcome.result(requests[index])
	}
	if slices.Contains(ids, "") {
		return ids, &EnqueueManyError{failures}
	}
	return ids, nil
}

// BatchResults iterates over the runs of a batch that has a follow-up, in request order. An error ends the iteration.
func (q *Queue[P, R]) BatchResults(ctx context.Context, batch string) iter.Seq2[BatchResult[R], error] {
	return func(yield func(BatchResult[R], error) bool) {
		path, err := resourcePath("batches", batch)
		for query := (url.Values{"consistent": {"true"}}); err == nil; {
			var page struct {
				Items []BatchResult[R]
				Next  string
			}
			if err = q.client.Do(ctx, http.MethodGet, path+"/results?"+query.Encode(), nil, &page); err != nil {
				break
			}
			for _, item := range page.Items {
				if !yield(item, nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			query.Set("cursor", page.Next)
		}
		yield(BatchResult[R]{}, err)
	}
}
