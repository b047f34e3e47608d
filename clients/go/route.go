package carillon

import (
	"context"
	"encoding/json"
	"fmt"
)

const (
	routesMax = 100
	weightMax = 1000
)

// Route is a queue with its handler, for [Client.Work]. Create it with [Queue.Route].
type Route struct {
	Queue   string
	Handler RawHandler
	// Weight is the queue's share of the worker's attempts, up to 1,000. Zero means 1 if another route has a weight.
	Weight int
}

// RawHandler is a handler for any queue: its payload is still JSON.
type RawHandler = Handler[json.RawMessage, any]

// Route pairs the queue with a handler.
func (q *Queue[P, R]) Route(handler Handler[P, R]) Route {
	if handler == nil {
		return Route{Queue: q.name}
	}
	return Route{Queue: q.name, Handler: func(ctx context.Context, raw *Task[json.RawMessage]) (any, error) {
		task, err := decodeTask[P](raw)
		if err != nil {
			return nil, Permanent(&DecodeError{err})
		}
		return handler(ctx, task)
	}}
}

// Weighted returns a copy of the route with a weight.
func (r Route) Weighted(weight int) Route {
	r.Weight = weight
	return r
}

// DecodeError reports that a payload does not fit the handler's type. See WorkOptions.RetryUndecodable.
type DecodeError struct{ Err error }

func (e *DecodeError) Error() string { return "the payload does not decode: " + e.Err.Error() }
func (e *DecodeError) Unwrap() error { return e.Err }

func decodeTask[P any](raw *Task[json.RawMessage]) (*Task[P], error) {
	task := &Task[P]{
		Queue:         raw.Queue,
		RunID:         raw.RunID,
		ExecutionID:   raw.ExecutionID,
		Attempt:       raw.Attempt,
		IsLastAttempt: raw.IsLastAttempt,
		Retries:       raw.Retries,
		Timeout:       raw.Timeout,
		Fence:         raw.Fence,
		ScheduledAt:   raw.ScheduledAt,
		ScheduleKey:   raw.ScheduleKey,
		Event:         raw.Event,
		Parents:       raw.Parents,
		Workflow:      raw.Workflow,
		Batch:         raw.Batch,
		Headers:       raw.Headers,
		Traceparent:   raw.Traceparent,
		Output:        raw.Output,
		Progress:      raw.Progress,
	}
	if len(raw.Payload) == 0 {
		return task, nil
	}
	return task, json.Unmarshal(raw.Payload, &task.Payload)
}

// pool is the queues that share a worker's slots. The leader applies their order or weights.
type pool struct {
	Jobs     []string       `json:"jobs"`
	Ordered  bool           `json:"ordered,omitempty"`
	Weights  map[string]int `json:"weights,omitempty"`
	handlers map[string]RawHandler
}

func newPool(routes []Route) (*pool, error) {
	if len(routes) == 0 || len(routes) > routesMax {
		return nil, fmt.Errorf("%w: a worker needs 1 to %d queues, not %d", ErrInvalid, routesMax, len(routes))
	}
	p := &pool{Weights: map[string]int{}, handlers: map[string]RawHandler{}}
	for _, route := range routes {
		switch {
		case route.Handler == nil:
			return nil, fmt.Errorf("%w: the handler is nil for queue %q", ErrInvalid, route.Queue)
		case p.handlers[route.Queue] != nil:
			return nil, fmt.Errorf("%w: queue %q is listed twice", ErrInvalid, route.Queue)
		case route.Weight < 0 || route.Weight > weightMax:
			return nil, fmt.Errorf("%w: queue %q has the weight %d; allowed: 1 to %d", ErrInvalid, route.Queue, route.Weight, weightMax)
		case route.Weight > 0 && len(routes) > 1:
			p.Weights[route.Queue] = route.Weight
		}
		p.Jobs, p.handlers[route.Queue] = append(p.Jobs, route.Queue), route.Handler
	}
	p.Ordered = len(routes) > 1 && len(p.Weights) == 0
	return p, nil
}

func (p *pool) handle(ctx context.Context, task *Task[json.RawMessage]) (any, error) {
	handler := p.handlers[task.Queue]
	if handler == nil {
		return nil, fmt.Errorf("the worker has no handler for queue %q", task.Queue)
	}
	return handler(ctx, task)
}
