package carillontest_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

func TestConcurrentEagerEnqueuesEachRunTheirHandlerWithTheirContext(t *testing.T) {
	type tenant struct{}
	cluster, queue := open(t)
	var seen sync.Map
	equal(t, cluster.Eager(measure.Route(func(ctx context.Context, task *carillon.Task[string]) (int, error) {
		seen.Store(task.Payload, ctx.Value(tenant{}))
		return 0, nil
	})), nil)

	var callers sync.WaitGroup
	for _, name := range strings.Split("abcdefgh", "") {
		callers.Go(func() {
			measure.Enqueue(context.WithValue(t.Context(), tenant{}, name), cluster.Client(), name, carillon.Delay(time.Hour))
			if value, _ := seen.Load(name); value != name {
				t.Errorf("the handler of %s saw %v", name, value)
			}
		})
	}
	callers.Wait()
	queue.Enqueue(t.Context(), "without a route")

	equal(t, carillontest.Enqueued[string](t, cluster, "q")[8].State, carillon.StatePending)
}

func TestAnEagerFailureIsRetriedOnlyAsOftenAsIsSet(t *testing.T) {
	cluster := carillontest.NewCluster()
	queue := carillon.NewQueue[string, int](cluster.Client(), "q")
	var attempts []bool
	cluster.Eager(queue.Route(func(_ context.Context, task *carillon.Task[string]) (int, error) {
		if attempts = append(attempts, task.IsLastAttempt); task.Payload == "permanent" {
			return 0, carillon.Permanent(errors.New("no"))
		}
		return 0, errors.New("no")
	}))

	id, err := queue.Enqueue(t.Context(), "")
	queue.Enqueue(t.Context(), "", carillon.Retries(2))
	queue.Enqueue(t.Context(), "permanent", carillon.Retries(2))
	queue.Enqueue(t.Context(), "", carillon.Retries(2), carillon.Retry(carillon.RetryPolicy{On: []string{"lost"}}))

	equal(t, err, nil)
	equal(t, attempts, []bool{true, false, false, true, false, true})
	_, err = queue.Wait(t.Context(), id)
	_, isRunError := errors.AsType[*carillon.RunError](err)
	equal(t, isRunError, true)
}

func TestNestedRunsAndFollowUpsFinishBeforeTheOutermostEagerEnqueueReturns(t *testing.T) {
	cluster, queue := open(t)
	var seen []string
	note := func(_ context.Context, task *carillon.Task[string]) (int, error) {
		seen = append(seen, task.Payload)
		return 0, nil
	}
	parent := func(ctx context.Context, task *carillon.Task[string]) (int, error) {
		measure.EnqueueManyThen(ctx, cluster.Client(), []carillon.Item[string]{{Payload: "a"}}, measure.FollowUp("then"))
		measure.Enqueue(ctx, cluster.Client(), "b")
		measure.Run(ctx, cluster.Client(), "awaited")
		return note(ctx, task)
	}
	cluster.Eager(measure.Route(note), queue.Route(parent).ForTypes(carillon.Untyped))

	queue.Enqueue(t.Context(), "parent")

	equal(t, seen, []string{"awaited", "parent", "a", "b", "then"})
}

func TestASnoozedEagerRunWaitsUntilASelectorEndsItsSnooze(t *testing.T) {
	cluster, queue := open(t)
	cluster.Eager(queue.Route(func(_ context.Context, task *carillon.Task[string]) (int, error) {
		if task.Attempt == 1 {
			return 0, carillon.Snooze(time.Hour)
		}
		return 0, nil
	}))

	queue.Enqueue(t.Context(), "")
	result, _ := queue.Runs(carillon.Selector{"phase": "retrying"}).RunNow(t.Context(), carillon.BulkOptions{})

	equal(t, result.Changed, 1)
	equal(t, carillontest.Enqueued[string](t, cluster, "q")[0].State, carillon.StateSucceeded)
}

func TestAnEagerHandlerThatAlwaysEnqueuesItselfIsStopped(t *testing.T) {
	cluster, queue := open(t)
	cluster.Eager(queue.Route(func(ctx context.Context, _ *carillon.Task[string]) (int, error) {
		_, err := queue.Enqueue(ctx, "")
		return 0, err
	}))

	_, err := queue.Enqueue(t.Context(), "")

	equal(t, err != nil && strings.Contains(err.Error(), "enqueues itself"), true)
}

func TestAListWithPayloadsHasResultsAndTheOutputOfFailures(t *testing.T) {
	cluster := carillontest.NewCluster()
	queue := carillon.NewQueue[int, string](cluster.Client(), "q")
	cluster.Eager(queue.Route(func(_ context.Context, task *carillon.Task[int]) (string, error) {
		if task.Logf("started"); task.Payload < 0 {
			return "", errors.New("no")
		}
		return strings.Repeat("x", task.Payload), nil
	}))
	for _, length := range []int{1, 70_000, -1} {
		queue.Enqueue(t.Context(), length)
	}

	page, err := cluster.Client().Runs(nil).Page(t.Context(), carillon.PageOptions{Order: "oldest", Payloads: true})

	equal(t, err, nil)
	equal(t, string(page.Items[0].Result), `"x"`)
	equal(t, len(page.Items[1].Result)+len(page.Items[1].Output), 0)
	equal(t, strings.HasPrefix(page.Items[2].Output, "started\n"), true)
}
