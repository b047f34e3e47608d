package carillon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
)

// Queue is a handle to a job whose runs have payloads of type P and results of type R. Use struct{} for a queue
// without results, and [json.RawMessage] to pass JSON through. It is safe for concurrent use and needs no closing.
type Queue[P, R any] struct {
	client *Client
	name   string
	// Set in the handles that a Type uses internally.
	runType *Type[P, R]
}

// OpenQueue returns a handle to a queue, which it creates with the queue defaults if it does not exist. Of an existing
// queue it changes only the fields that options sets, so every producer and worker can call it at startup. Options
// may be nil.
func OpenQueue[P, R any](ctx context.Context, client *Client, name string, options *QueueOptions) (*Queue[P, R], error) {
	path, err := resourcePath("queues", name)
	if err != nil {
		return nil, err
	}
	if options == nil {
		options = &QueueOptions{}
	}
	if err := client.saveJob(ctx, http.MethodPut, path, options.fields()); err != nil {
		return nil, err
	}
	return NewQueue[P, R](client, name), nil
}

// NewQueue returns a handle to any job, without sending a request or creating anything.
func NewQueue[P, R any](client *Client, name string) *Queue[P, R] {
	return &Queue[P, R]{client: client, name: name}
}

// Name returns the name of the job.
func (q *Queue[P, R]) Name() string { return q.name }

// Enqueue enqueues a run, and returns its ID once the cluster has stored it. Concurrent calls share requests, but each
// has its own result. While the queue is full, the call is retried for Config.RetryFor.
//
// After [ErrUnavailable] or a context error the run may exist. Use [RequestID] or [Key] to repeat such a call safely.
func (q *Queue[P, R]) Enqueue(ctx context.Context, payload P, options ...Option) (string, error) {
	ids, err := q.client.wrapEnqueue(func(ctx context.Context, requests []*EnqueueRequest) ([]string, error) {
		if len(requests) != 1 {
			return q.sendMany(ctx, requests)
		}
		id, err := q.sendOne(ctx, requests[0])
		return []string{id}, err
	})(ctx, []*EnqueueRequest{q.newRequest(payload, options)})
	if len(ids) == 0 {
		return "", cmp.Or(err, errors.New("carillon: the middleware returned neither a run ID nor an error"))
	}
	return ids[0], err
}

func (q *Queue[P, R]) newRequest(payload P, options []Option) (request *EnqueueRequest) {
	if q.runType != nil {
		request = q.runType.request(payload, options)
	} else {
		request = &EnqueueRequest{Queue: q.name, Payload: payload}
		request.Apply(options...)
	}
	if len(q.client.middleware) > 0 {
		// Callers may share their maps between goroutines.
		headers := map[string]string{}
		maps.Copy(headers, request.Headers)
		request.Headers, request.Inputs = headers, maps.Clone(request.Inputs)
	}
	return request
}

func (q *Queue[P, R]) sendOne(ctx context.Context, request *EnqueueRequest) (string, error) {
	run, err := encodeRun(request)
	if err != nil {
		return "", err
	}
	var outcome runOutcome
	if request.RequestID == "" {
		outcome, err = q.client.enqueueBatched(ctx, q.name, run)
	} else {
		outcome, err = q.client.enqueueAlone(ctx, q.name, run, request.RequestID)
	}
	if err != nil {
		return "", err
	}
	return outcome.result(request)
}

// Item is one run for [Queue.EnqueueMany].
type Item[P any] struct {
	Payload P
	Options []Option
}

// EnqueueMany enqueues any number of runs in order, in as many requests as necessary, and returns their IDs.
//
// Each run is accepted or refused independently. If any is not enqueued, its ID is empty and the error is an
// [*EnqueueManyError]. If a whole request fails or the queue is full, the remaining runs are not sent and get that error
// too. If a payload cannot be encoded, nothing is sent.
func (q *Queue[P, R]) EnqueueMany(ctx context.Context, items []Item[P]) ([]string, error) {
	if len(items) == 0 {
		return []string{}, nil
	}
	return q.client.wrapEnqueue(q.sendMany)(ctx, q.requestsOf(items))
}

func (q *Queue[P, R]) requestsOf(items []Item[P]) []*EnqueueRequest {
	requests := make([]*EnqueueRequest, len(items))
	for index, item := range items {
		requests[index] = q.newRequest(item.Payload, item.Options)
	}
	return requests
}

func encodeMany[Encoded ~[]byte](requests []*EnqueueRequest) ([]Encoded, error) {
	runs := make([]Encoded, len(requests))
	for index, request := range requests {
		run, err := encodeRun(request)
		if request.RequestID != "" {
			err = fmt.Errorf("%w: EnqueueMany does not accept RequestID; use Key", ErrInvalid)
		}
		if err != nil {
			return nil, fmt.Errorf("%w (item %d)", err, index)
		}
		runs[index] = run
	}
	return runs, nil
}

func (q *Queue[P, R]) sendMany(ctx context.Context, requests []*EnqueueRequest) ([]string, error) {
	runs, err := encodeMany[[]byte](requests)
	if err != nil {
		return nil, err
	}
	ids, failures := make([]string, len(runs)), make([]error, len(runs))
	for start := 0; start < len(runs); {
		part := firstBatch(runs[start:])
		outcomes, err := q.client.enqueue(ctx, q.name, part, request{})
		if errors.Is(err, ErrTooLarge) && len(part) == 1 {
			failures[start] = err
			start++
			continue
		}
		for _, outcome := range outcomes {
			if ids[start], failures[start] = outcome.result(requests[start]); errors.Is(failures[start], ErrOverloaded) {
				// The next request would overtake this run.
				err = failures[start]
			}
			start++
		}
		for ; err != nil && start < len(runs); start++ {
			failures[start] = err
		}
	}
	if slices.ContainsFunc(failures, func(err error) bool { return err != nil }) {
		return ids, &EnqueueManyError{failures}
	}
	return ids, nil
}

// Wait waits until a run has finished, including its retries, and returns its result. If the run did not succeed, the
// error is a [*RunError], and if its result could not be stored, a [*ResultOmittedError]. A run without a result
// yields the zero value. If the context ends first, the run continues.
func (q *Queue[P, R]) Wait(ctx context.Context, id string) (R, error) {
	var result R
	run, err := q.client.WaitRun(ctx, id)
	if err != nil {
		return result, err
	}
	if run.State != StateSucceeded {
		return result, &RunError{run}
	}
	for _, attempt := range slices.Backward(run.Attempts) {
		if attempt.ResultOmitted {
			return result, &ResultOmittedError{run, attempt.Reason}
		}
		if attempt.Outcome == "succeeded" && len(attempt.Result) > 0 {
			if err := json.Unmarshal(attempt.Result, &result); err != nil {
				return result, fmt.Errorf("carillon: decoding the result of run %s: %w", id, err)
			}
			break
		}
	}
	return result, nil
}

// Run is [Queue.Enqueue] followed by [Queue.Wait].
func (q *Queue[P, R]) Run(ctx context.Context, payload P, options ...Option) (R, error) {
	id, err := q.Enqueue(ctx, payload, options...)
	if err != nil {
		var zero R
		return zero, err
	}
	return q.Wait(ctx, id)
}

// Cancel cancels a run, and returns without waiting for a running attempt to stop.
func (q *Queue[P, R]) Cancel(ctx context.Context, id string) (CancelResult, error) {
	return q.client.Cancel(ctx, id)
}
