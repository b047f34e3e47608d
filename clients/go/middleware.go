package carillon

import (
	"context"
	"encoding/json"
	"runtime/debug"
	"slices"
)

// Middleware wraps the enqueue calls and the handlers of a client. Either function may be nil. Each calls next to
// continue, and can change the context, the arguments and what is returned.
type Middleware struct {
	// Enqueue is called once for each call: with one request for [Queue.Enqueue], and with all of them for
	// [Queue.EnqueueMany]. There is at least one, and it returns a run ID for each. The client's own retries happen
	// inside next.
	Enqueue func(ctx context.Context, requests []*EnqueueRequest, next EnqueueFunc) ([]string, error)
	// Handle is called for each attempt, before its payload is decoded. Next returns the handler's own result and
	// error, a [*PanicError], or an error that wraps a [*DecodeError].
	Handle func(ctx context.Context, task *Task[json.RawMessage], next RawHandler) (any, error)
}

// EnqueueFunc enqueues runs, and returns their IDs in order.
type EnqueueFunc func(ctx context.Context, requests []*EnqueueRequest) ([]string, error)

// Wrap applies Handle to one handler, such as that of a [Route].
func (m Middleware) Wrap(handler RawHandler) RawHandler {
	if m.Handle == nil {
		return handler
	}
	next := func(ctx context.Context, task *Task[json.RawMessage]) (result any, err error) {
		defer func() {
			if value := recover(); value != nil {
				err = &PanicError{Value: value, Stack: debug.Stack()}
			}
		}()
		return handler(ctx, task)
	}
	return func(ctx context.Context, task *Task[json.RawMessage]) (any, error) { return m.Handle(ctx, task, next) }
}

func (c *Client) wrapEnqueue(enqueue EnqueueFunc) EnqueueFunc {
	for _, m := range slices.Backward(c.middleware) {
		if next := enqueue; m.Enqueue != nil {
			enqueue = func(ctx context.Context, requests []*EnqueueRequest) ([]string, error) {
				return m.Enqueue(ctx, requests, next)
			}
		}
	}
	return enqueue
}
