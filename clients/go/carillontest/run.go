package carillontest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/internal/attempt"
)

// Outcome is what one call of a handler did.
type Outcome[R any] struct {
	// Result is what a producer would get: the handler's result after a round trip through JSON, or the zero value if
	// a worker would have omitted it.
	Result R
	// Omission says why a worker would have omitted the result, or is empty.
	Omission string
	// Err is the handler's error, or a [*carillon.PanicError]. Use errors.As to find a [*carillon.SnoozeError] or a
	// [*carillon.PermanentError].
	Err error
	// Output is what the handler logged.
	Output string
	// Progress has all progress reports, in order.
	Progress []carillon.Progress
	// Checkpoint is the checkpoint when the handler returned: its last save, or else the one that it was given. Pass it to
	// [RunTask] to test the next attempt.
	Checkpoint json.RawMessage
}

// Run calls a handler as a worker would, and waits for it. The payload makes a round trip through JSON.
func Run[P, R any](ctx context.Context, handler carillon.Handler[P, R], payload P) Outcome[R] {
	return RunTask(ctx, handler, carillon.Task[P]{Payload: payload, Queue: "test", RunID: "run-1", Attempt: 1, EnqueuedAt: time.Now()})
}

// RunTask is like [Run], for a handler that depends on other fields of its task, such as Attempt or Checkpoint. It sets
// the fields Output, Progress, Save and SaveAndWait.
func RunTask[P, R any](ctx context.Context, handler carillon.Handler[P, R], task carillon.Task[P]) Outcome[R] {
	payload, err := attempt.MarshalLossless(task.Payload)
	if err != nil {
		return Outcome[R]{Err: fmt.Errorf("carillontest: encoding the payload: %w", err)}
	}
	outcome, _ := call[R](ctx, handler, task, payload)
	return outcome
}

// Drain calls a handler once for each active run of a queue, including delayed runs and those that the handler
// enqueues. It goes in the order in which they were enqueued, and stops early if the context ends. A failed run is not
// retried, and a snoozed run stays delayed until the next Drain. Callers that wait for a run get its result.
func Drain[P, R any](ctx context.Context, cluster *Cluster, queue string, handler carillon.Handler[P, R]) []Outcome[R] {
	return drain[R](ctx, cluster, []carillon.Route{carillon.NewQueue[P, R](cluster.client, queue).Route(handler)})
}

// DrainRoutes is like [Drain], for the routes of a worker. Runs of a type without a route stay as they are. It fails
// if [carillon.Client.Work] would refuse the routes.
func DrainRoutes(ctx context.Context, cluster *Cluster, routes ...carillon.Route) ([]Outcome[json.RawMessage], error) {
	if err := cluster.checkRoutes(routes); err != nil {
		return nil, err
	}
	return drain[json.RawMessage](ctx, cluster, routes), nil
}

func (c *Cluster) checkRoutes(routes []carillon.Route) error {
	if _, err := c.client.NewWorker(routes, nil); err != nil {
		return err
	}
	for _, route := range routes {
		for _, name := range route.Types {
			if problem := refusalOf("run", map[string]any{"type": name}); problem != nil {
				return problem
			}
		}
	}
	return nil
}

func drain[R any](ctx context.Context, cluster *Cluster, routes []carillon.Route) []Outcome[R] {
	cluster.mu.Lock()
	defer cluster.mu.Unlock()
	var outcomes []Outcome[R]
	for position := 0; position < len(cluster.runs) && ctx.Err() == nil; position++ {
		if outcome, called := process[R](ctx, cluster, routes, cluster.runs[position], 0); called {
			outcomes = append(outcomes, outcome)
		}
	}
	return outcomes
}

// process gives a run one attempt, if it is active, idle and has a route. The caller holds the lock, which is released while
// the handler runs. After a failure, the run is pending again if it has retries left.
func process[R any](
	ctx context.Context, c *Cluster, routes []carillon.Route, run *storedRun, retries int,
) (outcome Outcome[R], called bool) {
	index := slices.IndexFunc(routes, func(route carillon.Route) bool {
		return route.Queue == run.Job && (route.Types == nil || slices.Contains(route.Types, run.Type))
	})
	if index < 0 || run.claimed || c.isPaused(run) || run.State.Finished() {
		return outcome, false
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	run.claimed, run.State, run.stop = true, carillon.StateRunning, stop
	handler, payload := routes[index].Handler, run.Payload
	for _, middleware := range slices.Backward(c.middleware) {
		handler = middleware.Wrap(handler)
	}
	task := carillon.Task[json.RawMessage]{Queue: run.Job, RunID: run.ID, Attempt: len(run.Attempts) + 1}
	task.RetriesUsed, task.IsLastAttempt = run.failures, run.failures >= retries
	task.Headers, task.Traceparent = maps.Clone(run.Headers), run.Headers["traceparent"]
	task.ExecutionID, task.Fence = fmt.Sprintf("%s-%d", run.ID, task.Attempt), int64(task.Attempt)
	task.Type, task.EnqueuedAt, task.Checkpoint, task.Batch = run.Type, run.CreatedAt, run.checkpoint, run.follows
	c.mu.Unlock()
	outcome, result := call[R](ctx, handler, task, payload)
	c.mu.Lock()
	ended := carillon.Attempt{ID: task.ExecutionID, Result: result}
	if outcome.Omission != "" {
		ended.ResultOmitted, ended.Reason = true, "result omitted: "+outcome.Omission
	}
	run.claimed, run.output, run.checkpoint = false, run.output+outcome.Output, outcome.Checkpoint
	c.record(run, ended, outcome.Err, task.IsLastAttempt)
	return outcome, true
}

func (c *Cluster) record(run *storedRun, ended carillon.Attempt, err error, isLast bool) {
	snooze, isSnoozed := errors.AsType[*carillon.SnoozeError](err)
	_, isPermanent := errors.AsType[*carillon.PermanentError](err)
	state := carillon.StateSucceeded
	if isSnoozed {
		state, ended.Reason = carillon.StateCancelled, fmt.Sprint(err)
	} else if err != nil {
		state, ended.Reason, run.failures = carillon.StateFailed, fmt.Sprint(err), run.failures+1
	}
	ended.Outcome = string(state)
	run.Attempts = append(run.Attempts, ended)
	switch {
	case run.State.Finished():
	case isSnoozed:
		run.State, run.dueAt = carillon.StateDelayed, time.Now().Add(snooze.Delay)
	case err != nil && !isLast && !isPermanent:
		run.State, run.dueAt = carillon.StatePending, time.Now()
	default:
		c.finish(run, state)
	}
}

func call[R, P, Returned any](
	ctx context.Context, handler carillon.Handler[P, Returned], task carillon.Task[P], payload []byte,
) (outcome Outcome[R], result json.RawMessage) {
	reports := &recorder{checkpoint: task.Checkpoint}
	var zero P
	task.Payload, task.Output, task.Progress = zero, reports, reports.addProgress
	task.Save, task.SaveAndWait = reports.save, reports.saveAndWait
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcome.Err = attempt.Guard(func() error {
		if err := json.Unmarshal(payload, &task.Payload); err != nil {
			return &carillon.DecodeError{Err: err}
		}
		returned, err := handler(ctx, &task)
		if err != nil {
			return err
		}
		if result, outcome.Omission = attempt.EncodeResult(returned, attempt.ResultBytesMax); result == nil {
			fmt.Fprint(reports, attempt.OmissionNote(outcome.Omission))
			return nil
		}
		return json.Unmarshal(result, &outcome.Result)
	})
	reports.mu.Lock()
	defer reports.mu.Unlock()
	outcome.Output, outcome.Progress, outcome.Checkpoint = reports.output.String(), reports.progress, reports.checkpoint
	return outcome, result
}

type recorder struct {
	mu         sync.Mutex
	output     strings.Builder
	progress   []carillon.Progress
	checkpoint json.RawMessage
}

func (r *recorder) save(value any) error {
	encoded, err := attempt.EncodeCheckpoint(value)
	if err != nil {
		return fmt.Errorf("%w: %w", carillon.ErrInvalid, err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.checkpoint = encoded; string(encoded) == "null" {
		r.checkpoint = nil
	}
	return nil
}

func (r *recorder) saveAndWait(ctx context.Context, value any) error {
	return cmp.Or(r.save(value), ctx.Err())
}

func (r *recorder) Write(text []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.output.Write(text)
}

func (r *recorder) addProgress(percent int, text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = append(r.progress, carillon.Progress{Percent: min(max(percent, 0), 100), Text: text})
}
