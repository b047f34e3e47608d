package carillon

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Untyped stands for the runs that have no type, in [Route.ForTypes].
const Untyped = ""

// Type is a named type of work in a queue, with payloads of type P and results of type R. It has neither a client nor
// a handler, so it can be a variable in a package that producers and workers share. It is safe for concurrent use.
type Type[P, R any] struct {
	queue, name string
	defaults    []Option
}

// NewType declares a type. Its name has up to 128 letters, digits and the characters _ . : / -, and is case-sensitive.
// The defaults apply to each run. The options of a call override them; [Headers], [Inputs] and [Retry] do so entry by
// entry. The queue must exist before a run is enqueued: see [OpenQueue].
func NewType[P, R any](queue, name string, defaults ...Option) *Type[P, R] {
	return &Type[P, R]{queue, name, append(slices.Clone(defaults), OfType(name))}
}

// Name returns the name of the type.
func (t *Type[P, R]) Name() string { return t.name }

// Queue returns the name of the type's queue.
func (t *Type[P, R]) Queue() string { return t.queue }

func (t *Type[P, R]) handle(client *Client) *Queue[P, R] { return &Queue[P, R]{client, t.queue, t} }

// Enqueue is [Queue.Enqueue] for a run of this type.
func (t *Type[P, R]) Enqueue(ctx context.Context, client *Client, payload P, options ...Option) (string, error) {
	return t.handle(client).Enqueue(ctx, payload, options...)
}

// EnqueueMany is [Queue.EnqueueMany] for runs of this type.
func (t *Type[P, R]) EnqueueMany(ctx context.Context, client *Client, items []Item[P]) ([]string, error) {
	return t.handle(client).EnqueueMany(ctx, items)
}

// EnqueueManyThen is [Queue.EnqueueManyThen] for runs of this type.
func (t *Type[P, R]) EnqueueManyThen(ctx context.Context, client *Client, items []Item[P], then FollowUp) ([]string, error) {
	return t.handle(client).EnqueueManyThen(ctx, items, then)
}

// Wait is [Queue.Wait] for a run of this type.
func (t *Type[P, R]) Wait(ctx context.Context, client *Client, id string) (R, error) {
	return t.handle(client).Wait(ctx, id)
}

// Run is [Type.Enqueue] followed by [Type.Wait].
func (t *Type[P, R]) Run(ctx context.Context, client *Client, payload P, options ...Option) (R, error) {
	return t.handle(client).Run(ctx, payload, options...)
}

// Schedule is [Queue.Schedule] for runs of this type. The type's defaults fill the fields that the schedule does not
// set; those without a field in a schedule, such as [Delay] and [Key], do not apply, and cause a warning. Each type has
// its own schedule keys.
func (t *Type[P, R]) Schedule(ctx context.Context, client *Client, schedule Schedule[P]) (ScheduleOutcome, error) {
	return t.handle(client).Schedule(ctx, schedule)
}

// ScheduleMany is like [Type.Schedule], for any number of schedules; see [Queue.ScheduleMany].
func (t *Type[P, R]) ScheduleMany(ctx context.Context, client *Client, schedules []Schedule[P]) ([]ScheduleOutcome, error) {
	return t.handle(client).ScheduleMany(ctx, schedules)
}

// Schedules is [Queue.Schedules] for the schedules of this type.
func (t *Type[P, R]) Schedules(ctx context.Context, client *Client, prefix string) iter.Seq2[Schedule[P], error] {
	return t.handle(client).Schedules(ctx, prefix)
}

// Unschedule removes this type's schedule with the key, and reports whether it existed.
func (t *Type[P, R]) Unschedule(ctx context.Context, client *Client, key string) (bool, error) {
	return t.handle(client).Unschedule(ctx, key)
}

// Pause holds the runs of this type, including new ones, until the pause ends. Other types continue.
func (t *Type[P, R]) Pause(ctx context.Context, client *Client, pause Pause) error {
	return t.handle(client).Pause(ctx, pause)
}

// Resume ends the type's pause. A pause of the whole queue stays.
func (t *Type[P, R]) Resume(ctx context.Context, client *Client) error {
	return t.handle(client).Resume(ctx)
}

// Purge is [Queue.Purge] for the runs of this type.
func (t *Type[P, R]) Purge(ctx context.Context, client *Client, options PurgeOptions) (int, error) {
	return t.handle(client).Purge(ctx, options)
}

// TypeCounts is the result of [Type.Counts].
type TypeCounts struct{ Waiting, Delayed, Retrying, Running int }

// Counts counts the active runs of this type, by reading them.
func (t *Type[P, R]) Counts(ctx context.Context, client *Client) (TypeCounts, error) {
	total, err := t.Runs(client, Selector{"phase": "active"}).Count(ctx, CountOptions{By: "phase"})
	byPhase := map[string]int{}
	for _, group := range total.Groups {
		byPhase[group.Value] = group.Count
	}
	return TypeCounts{byPhase["waiting"], byPhase["delayed"], byPhase["retrying"], byPhase["running"]}, err
}

// FollowUp returns a follow-up that starts a run of this type. It has the type's defaults, except for [Delay], [At]
// and the deduplication options, which cause a warning.
func (t *Type[P, R]) FollowUp(payload P) FollowUp {
	defaults := t.request(payload, nil)
	return FollowUp{Job: t.queue, Type: t.name, Payload: payload, Inputs: defaults.Inputs, defaults: defaults}
}

// Runs is [Client.Runs] for the runs of this type.
func (t *Type[P, R]) Runs(client *Client, selector Selector) *Selection {
	return t.handle(client).Runs(merged(selector, Selector{"type": t.name}))
}

// Route pairs the type with a handler, for [Client.Work].
func (t *Type[P, R]) Route(handler Handler[P, R]) Route {
	return t.handle(nil).Route(handler).ForTypes(t.name)
}

// request applies the options of a call over the type's defaults.
func (t *Type[P, R]) request(payload P, options []Option) *EnqueueRequest {
	request := &EnqueueRequest{Queue: t.queue, Payload: payload}
	request.Apply(t.defaults...)
	defaults := *request
	// Delay and At exclude each other, so either one overrides both.
	request.Delay, request.At = nil, nil
	request.Apply(options...)
	if request.Delay == nil && request.At == nil {
		request.Delay, request.At = defaults.Delay, defaults.At
	}
	request.Headers, request.Inputs = merged(defaults.Headers, request.Headers), merged(defaults.Inputs, request.Inputs)
	return request
}

// warnOfDropped logs the defaults of a type that are not among the kept fields.
func (c *Client) warnOfDropped(ctx context.Context, what string, defaults *EnqueueRequest, kept ...string) {
	var dropped []string
	fields, kept := reflect.ValueOf(*defaults), append(kept, "Queue", "Payload", "Type")
	for index := range fields.NumField() {
		if name := fields.Type().Field(index).Name; !fields.Field(index).IsZero() && !slices.Contains(kept, name) {
			dropped = append(dropped, name)
		}
	}
	if len(dropped) > 0 {
		message := fmt.Sprintf("%s of type %s does not get these options of the type: %s", what, defaults.Type, strings.Join(dropped, ", "))
		c.warnOnce(ctx, message, message, "queue", defaults.Queue)
	}
}

// merged changes neither map, and may return the second.
func merged[Map ~map[string]string](base, overrides Map) Map {
	if len(base) == 0 {
		return overrides
	}
	all := maps.Clone(base)
	maps.Copy(all, overrides)
	return all
}
