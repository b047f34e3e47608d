package carillontest_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

var (
	measure = carillon.NewType[string, int]("q", "measure", carillon.Retry(carillon.RetryPolicy{Jitter: 0.5}))
	sum     = carillon.NewType[struct{}, int]("q", "sum")
)

func TestDrainRoutesProcessesOnlyTheirTypes(t *testing.T) {
	cluster, queue := open(t)
	client := cluster.Client()
	measure.Enqueue(t.Context(), client, "typed", carillon.StartWithin(time.Minute))
	sum.Enqueue(t.Context(), client, struct{}{})
	queue.Enqueue(t.Context(), "old")

	outcomes, err := carillontest.DrainRoutes(t.Context(), cluster, measure.Route(length), queue.Route(length).ForTypes(carillon.Untyped))

	equal(t, err, nil)
	equal(t, []string{string(outcomes[0].Result), string(outcomes[1].Result)}, []string{"5", "3"})
	equal(t, carillontest.EnqueuedOf(t, cluster, sum)[0].State, carillon.StatePending)
	equal(t, carillontest.EnqueuedOf(t, cluster, measure), []carillontest.EnqueuedRun[string]{{
		ID: "run-1", State: carillon.StateSucceeded, Payload: "typed",
		Type: "measure", Retry: &carillon.RetryPolicy{Jitter: 0.5}, StartWithin: time.Minute,
	}})
	for _, other := range []carillon.Route{measure.Route(length), queue.Route(length).ForTypes("a b")} {
		_, err = carillontest.DrainRoutes(t.Context(), cluster, measure.Route(length), other)
		equal(t, errors.Is(err, carillon.ErrInvalid), true)
	}
}

func TestAFollowUpStartsAfterItsBatchUnlessItRequiresSuccess(t *testing.T) {
	cluster, queue := open(t)
	total := func(ctx context.Context, task *carillon.Task[struct{}]) (total int, _ error) {
		for item, err := range queue.BatchResults(ctx, task.Batch.ID) {
			if total += item.Result; err != nil {
				return 0, err
			}
		}
		return total, nil
	}
	enqueue := func(then carillon.FollowUp, first, second string) {
		_, err := measure.EnqueueManyThen(t.Context(), cluster.Client(), []carillon.Item[string]{{Payload: first}, {Payload: second}}, then)
		equal(t, err, nil)
	}
	then := sum.FollowUp(struct{}{})
	enqueue(then.IfSucceeded(), "a", "bc")
	enqueue(then.IfSucceeded(), "a", "")
	enqueue(then, "abcd", "")

	outcomes, err := carillontest.DrainRoutes(t.Context(), cluster, measure.Route(length), sum.Route(total))

	equal(t, err, nil)
	equal(t, len(outcomes), 8)
	equal(t, []string{string(outcomes[6].Result), string(outcomes[7].Result)}, []string{"3", "4"})
}

func TestTheNextAttemptGetsTheCheckpoint(t *testing.T) {
	cluster, queue := open(t)
	queue.Enqueue(t.Context(), "a")
	count := func(ctx context.Context, task *carillon.Task[string]) (page int, err error) {
		equal(t, task.LoadCheckpoint(&page), nil)
		equal(t, task.SaveAndWait(ctx, page+1), nil)
		equal(t, errors.Is(task.Save(strings.Repeat("x", 16_383)), carillon.ErrInvalid), true)
		return 0, carillon.Snooze(time.Hour)
	}

	carillontest.Drain(t.Context(), cluster, "q", count)
	second := carillontest.Drain(t.Context(), cluster, "q", count)[0]
	third := carillontest.RunTask(t.Context(), count, carillon.Task[string]{Checkpoint: second.Checkpoint})

	equal(t, third.Checkpoint, json.RawMessage("3"))
}

func TestAFollowUpHasTheOptionsOfItsType(t *testing.T) {
	cluster, queue := open(t)
	digest := carillon.NewType[int, int]("q", "digest", carillon.Retries(0), carillon.Priority(3), carillon.ConcurrencyKey("c"),
		carillon.AttemptTimeout(time.Second), carillon.StartWithin(time.Minute), carillon.ExpiresIn(time.Hour))

	_, err := queue.EnqueueManyThen(t.Context(), nil, digest.FollowUp(1))
	_, refusal := queue.EnqueueManyThen(t.Context(), nil, carillon.NewType[int, int]("q", "bad", carillon.Priority(10)).FollowUp(1))

	equal(t, err, nil)
	equal(t, errors.Is(refusal, carillon.ErrInvalid), true)
	equal(t, carillontest.Enqueued[int](t, cluster, "q"), []carillontest.EnqueuedRun[int]{{
		ID: "run-1", State: carillon.StatePending, Payload: 1, Type: "digest",
		Retries: new(int), Priority: 3, ConcurrencyKey: "c", AttemptTimeout: time.Second, StartWithin: time.Minute,
		ExpiresIn: time.Hour,
	}})
}

func TestEachTypeHasItsOwnKeys(t *testing.T) {
	cluster, queue := open(t)
	ctx, client, key := t.Context(), cluster.Client(), carillon.Key("k")
	schedule := carillon.Schedule[string]{Key: "k", Schedule: "@daily"}
	measure.Enqueue(ctx, client, "first", key)
	measure.Schedule(ctx, client, schedule)

	_, err := queue.Enqueue(ctx, "second", key, carillon.OnSameKey(carillon.Replace))
	outcome, _ := queue.Schedule(ctx, schedule)
	ofOther, _ := sum.Unschedule(ctx, client, "k")
	ofType, _ := measure.Unschedule(ctx, client, "k")
	ofAll, _ := queue.Unschedule(ctx, "k")

	equal(t, err, nil)
	equal(t, carillontest.EnqueuedOf(t, cluster, measure)[0].State, carillon.StatePending)
	equal(t, outcome, carillon.ScheduleCreated)
	equal(t, []bool{ofOther, ofType, ofAll}, []bool{false, true, true})
}

func TestOneTypeCanBePausedCountedAndPurged(t *testing.T) {
	cluster, queue := open(t)
	ctx, client := t.Context(), cluster.Client()
	equal(t, measure.Pause(ctx, client, carillon.Pause{}), nil)
	measure.Enqueue(ctx, client, "held")
	measure.Enqueue(ctx, client, "later", carillon.Delay(time.Hour))
	queue.Enqueue(ctx, "other")

	whilePaused := carillontest.Drain(ctx, cluster, "q", length)
	counts, _ := measure.Counts(ctx, client)
	purged, err := measure.Purge(ctx, client, carillon.PurgeOptions{Only: "delayed"})
	equal(t, measure.Resume(ctx, client), nil)

	equal(t, err, nil)
	equal(t, counts, carillon.TypeCounts{Waiting: 1, Delayed: 1})
	equal(t, []int{len(whilePaused), purged, len(carillontest.Drain(ctx, cluster, "q", length))}, []int{1, 1, 1})
}
