package carillon

import (
	"bytes"
	"container/list"
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"time"
)

// The limits of an enqueue request. A single run may be larger.
const (
	batchRunsMax  = 500
	batchBytesMax = 300_000 - len(`{"runs":[]}`)
)

const overloadedPauseMax = 500 * time.Millisecond

// batch collects the encoded runs of one request.
type batch struct {
	runs  [][]byte
	bytes int
}

// add reports false if the run does not fit.
func (b *batch) add(run []byte) bool {
	if len(b.runs) == batchRunsMax || (len(b.runs) > 0 && b.bytes+len(run) > batchBytesMax) {
		return false
	}
	b.runs = append(b.runs, run)
	b.bytes += len(run) + len(",")
	return true
}

// firstBatch returns the leading items that fit into one request.
func firstBatch(items [][]byte) [][]byte {
	var first batch
	for _, item := range items {
		if !first.add(item) {
			break
		}
	}
	return first.runs
}

type runOutcome struct {
	ID       string `json:"id"`
	Repeated bool   `json:"repeated"`
	Problem  *Error `json:"problem"`
}

// result also sets the request's flag, so only the caller's goroutine may call it.
func (o runOutcome) result(request *EnqueueRequest) (string, error) {
	if o.Problem != nil {
		return "", o.Problem
	}
	if request.Repeated != nil {
		*request.Repeated = o.Repeated
	}
	return o.ID, nil
}

// enqueue sends one request and returns an outcome for each run.
func (c *Client) enqueue(ctx context.Context, queue string, runs [][]byte, call request) ([]runOutcome, error) {
	path, err := resourcePath("queues", queue)
	if err != nil {
		return nil, err
	}
	call.method, call.path = http.MethodPost, path+"/runs"
	call.body = slices.Concat([]byte(`{"runs":[`), bytes.Join(runs, []byte(",")), []byte("]}"))
	sequence := c.sequences.take(queue)
	call.queue, call.id = queue, sequence.key()
	reply, err := c.retry(ctx, call)
	if err != nil {
		return nil, err
	}
	c.sequences.putBack(queue, sequence)
	var answer struct {
		Runs []runOutcome `json:"runs"`
	}
	if err := reply.decode(&answer); err != nil {
		return nil, err
	}
	if len(answer.Runs) != len(runs) {
		return nil, fmt.Errorf("carillon: the response has %d runs instead of %d", len(answer.Runs), len(runs))
	}
	return answer.Runs, nil
}

// enqueueAlone sends a run with the caller's idempotency key. The response to a list is stored with its refusals, so a
// refused run could never succeed under the same key.
func (c *Client) enqueueAlone(ctx context.Context, queue string, run []byte, id string) (runOutcome, error) {
	path, err := resourcePath("jobs", queue)
	if err != nil {
		return runOutcome{}, err
	}
	reply, err := c.retry(ctx, request{method: http.MethodPost, path: path + "/run?wait=false", body: run, id: id})
	var refusal *Error
	if errors.As(err, &refusal) && refusal.Reason == "expired" && refusal.Subject.Kind == "run" {
		// An earlier copy of the request was accepted, and retention has removed its run.
		return runOutcome{ID: refusal.Subject.Name, Repeated: true}, nil
	}
	if err != nil {
		return runOutcome{}, err
	}
	var answer struct {
		Run      runOutcome `json:"run"`
		Repeated bool       `json:"repeated"`
	}
	if err := reply.decode(&answer); err != nil {
		return runOutcome{}, err
	}
	return runOutcome{ID: answer.Run.ID, Repeated: answer.Repeated}, nil
}

// batcher gathers the concurrent Enqueue calls for one queue. It has one request in flight, which keeps the calls in
// order; those that arrive meanwhile share the next request. Every waiting call has a blocked caller, which bounds
// their number. Client.mu guards all fields.
type batcher struct {
	waiting list.List
}

type enqueueCall struct {
	ctx      context.Context
	run      []byte
	queuedAt time.Time
	element  *list.Element
	// The last refusal, if the call is being retried.
	refusal error
	// Set while the call is part of a request. It cancels the request if no other caller is waiting for it.
	abandon func()
	done    chan struct{}
	outcome runOutcome
	err     error
}

func (c *Client) enqueueBatched(ctx context.Context, queue string, run []byte) (runOutcome, error) {
	if err := ctx.Err(); err != nil {
		return runOutcome{}, err
	}
	call := &enqueueCall{ctx: ctx, run: run, queuedAt: time.Now(), done: make(chan struct{})}
	c.mu.Lock()
	b := c.batchers[queue]
	if b == nil {
		b = &batcher{}
		c.batchers[queue] = b
		go c.sendBatches(queue, b)
	}
	call.element = b.waiting.PushBack(call)
	c.mu.Unlock()

	select {
	case <-call.done:
		return call.outcome, call.err
	case <-ctx.Done():
		c.mu.Lock()
		defer c.mu.Unlock()
		if call.abandon != nil {
			call.abandon()
		} else {
			b.waiting.Remove(call.element)
		}
		if call.refusal != nil {
			return runOutcome{}, fmt.Errorf("%w; last error: %w", ctx.Err(), call.refusal)
		}
		return runOutcome{}, ctx.Err()
	}
}

func (c *Client) sendBatches(queue string, b *batcher) {
	var succeededAt time.Time
	refusals := 0
	for {
		// Let callers that are already runnable join this request.
		runtime.Gosched()
		c.mu.Lock()
		if b.waiting.Len() == 0 {
			delete(c.batchers, queue)
			c.mu.Unlock()
			return
		}
		// The first caller's context values, such as its trace, reach the HTTP client.
		ctx, cancel := context.WithCancel(context.WithoutCancel(b.waiting.Front().Value.(*enqueueCall).ctx))
		calls, runs := b.take(func() {
			// The caller's next call may start before the cancelled request has failed.
			c.retireConnections(c.servers.current())
			cancel()
		})
		c.mu.Unlock()

		// Time spent behind a failing request counts towards the retry period; time behind successful ones does not.
		since := calls[len(calls)-1].queuedAt
		if succeededAt.After(since) {
			since = succeededAt
		}
		outcomes, err := c.enqueue(ctx, queue, runs, request{since: since})
		cancel()
		if err == nil {
			succeededAt = time.Now()
		}
		var refused []*enqueueCall
		for index, call := range calls {
			if call.err = err; err == nil {
				if call.outcome = outcomes[index]; call.outcome.Problem != nil {
					call.err = call.outcome.Problem
				}
			}
			if errors.Is(call.err, ErrOverloaded) && time.Since(call.queuedAt) <= c.retryFor {
				refused = append(refused, call)
			} else {
				refusals = 0
				close(call.done)
			}
		}
		if len(refused) > 0 {
			c.mu.Lock()
			b.putBack(refused)
			c.mu.Unlock()
			refusals++
			time.Sleep(c.backoff(refusals, overloadedPauseMax))
		}
	}
}

// putBack queues refused calls ahead of all later ones, unless their callers have given up.
func (b *batcher) putBack(refused []*enqueueCall) {
	for _, call := range slices.Backward(refused) {
		if call.ctx.Err() == nil {
			call.element, call.refusal, call.abandon = b.waiting.PushFront(call), call.err, nil
		}
	}
}

// take removes the calls that fit into one request. Once all of their callers have given up, cancel is called.
func (b *batcher) take(cancel func()) (calls []*enqueueCall, runs [][]byte) {
	var next batch
	abandoned := 0
	abandon := func() {
		if abandoned++; abandoned == len(next.runs) {
			cancel()
		}
	}
	for b.waiting.Len() > 0 && next.add(b.waiting.Front().Value.(*enqueueCall).run) {
		call := b.waiting.Remove(b.waiting.Front()).(*enqueueCall)
		call.abandon = abandon
		calls = append(calls, call)
	}
	return calls, next.runs
}
