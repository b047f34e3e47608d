package carillon

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
)

const (
	queuesMax = 100
	typesMax  = 1000
	weightMax = 1000
)

// Route is a queue or some of its types with a handler, for [Client.Work]. Create it with [Queue.Route] or [Type.Route].
type Route struct {
	Queue   string
	Handler RawHandler
	// Weight is the queue's share of the worker's attempts, up to 1,000. Zero means 1 if another route has a weight.
	// It is enough to set it on one route of a queue.
	Weight int
	// Types are the types that the handler processes. If it is nil, the handler gets all runs of the queue.
	Types []string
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
			return nil, &DecodeError{err}
		}
		return handler(ctx, task)
	}}
}

// Weighted returns a copy of the route with a weight.
func (r Route) Weighted(weight int) Route {
	r.Weight = weight
	return r
}

// ForTypes returns a copy of the route whose handler gets only the runs of these types. [Untyped] stands for the runs
// without a type. The worker does not receive types for which it has no route.
func (r Route) ForTypes(names ...string) Route {
	r.Types = append([]string{}, names...)
	return r
}

// DecodeError reports that a payload does not fit the handler's type. The run is retried like any failed run, so
// that a newer worker can process it during a rolling deployment.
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
		Type:          raw.Type,
		RetriesUsed:   raw.RetriesUsed,
		EnqueuedAt:    raw.EnqueuedAt,
		Checkpoint:    raw.Checkpoint,
		Save:          raw.Save,
		SaveAndWait:   raw.SaveAndWait,
	}
	if len(raw.Payload) == 0 {
		return task, nil
	}
	return task, json.Unmarshal(raw.Payload, &task.Payload)
}

// pool is the queues that share a worker's slots. The leader applies their order or weights.
type pool struct {
	Jobs    []string       `json:"jobs"`
	Ordered bool           `json:"ordered,omitempty"`
	Weights map[string]int `json:"weights,omitempty"`
	// By queue. The worker gets all runs of the other queues.
	Types map[string][]string `json:"types,omitempty"`
	// By queue, and by queue and type.
	handlers     map[string]RawHandler
	typeHandlers map[[2]string]RawHandler
}

func newPool(routes []Route) (*pool, error) {
	p := &pool{
		Weights:      map[string]int{},
		Types:        map[string][]string{},
		handlers:     map[string]RawHandler{},
		typeHandlers: map[[2]string]RawHandler{},
	}
	for _, route := range routes {
		if err := p.add(route); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	if len(p.Jobs) == 0 || len(p.Jobs) > queuesMax {
		return nil, fmt.Errorf("%w: a worker needs 1 to %d queues, not %d", ErrInvalid, queuesMax, len(p.Jobs))
	}
	if len(p.typeHandlers) > typesMax {
		return nil, fmt.Errorf("%w: a worker can have %d types, not %d", ErrInvalid, typesMax, len(p.typeHandlers))
	}
	if len(p.Jobs) == 1 {
		clear(p.Weights)
	}
	p.Ordered = len(p.Jobs) > 1 && len(p.Weights) == 0
	return p, nil
}

func (p *pool) add(route Route) error {
	queue, isTyped := route.Queue, route.Types != nil
	switch {
	case route.Handler == nil:
		return fmt.Errorf("the handler is nil for queue %q", queue)
	case isTyped && len(route.Types) == 0:
		return fmt.Errorf("a route of queue %q has an empty list of types", queue)
	case !isTyped && p.handlers[queue] != nil:
		return fmt.Errorf("queue %q is listed twice", queue)
	case p.handlers[queue] != nil || (!isTyped && p.Types[queue] != nil):
		return fmt.Errorf("queue %q has routes for some types and a route for all; for runs without a type, use ForTypes(carillon.Untyped)", queue)
	case route.Weight < 0 || route.Weight > weightMax:
		return fmt.Errorf("queue %q has the weight %d; allowed: 1 to %d", queue, route.Weight, weightMax)
	case route.Weight > 0 && p.Weights[queue] > 0 && route.Weight != p.Weights[queue]:
		return fmt.Errorf("queue %q has the weights %d and %d, but all of its types share one", queue, p.Weights[queue], route.Weight)
	case route.Weight > 0:
		p.Weights[queue] = route.Weight
	}
	if !slices.Contains(p.Jobs, queue) {
		p.Jobs = append(p.Jobs, queue)
	}
	if !isTyped {
		p.handlers[queue] = route.Handler
	}
	for _, name := range route.Types {
		if p.typeHandlers[[2]string{queue, name}] != nil {
			return fmt.Errorf("type %q of queue %q is listed twice", name, queue)
		}
		p.Types[queue], p.typeHandlers[[2]string{queue, name}] = append(p.Types[queue], name), route.Handler
	}
	return nil
}

func (p *pool) handle(ctx context.Context, task *Task[json.RawMessage]) (any, error) {
	if handler := p.handlers[task.Queue]; handler != nil {
		return handler(ctx, task)
	}
	if handler := p.typeHandlers[[2]string{task.Queue, task.Type}]; handler != nil {
		return handler(ctx, task)
	}
	return nil, fmt.Errorf("the worker has no handler for queue %q and type %q", task.Queue, task.Type)
}
