package carillontest_test

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func open(t *testing.T) (*carillontest.Cluster, *carillon.Queue[string, int]) {
	cluster := carillontest.NewCluster()
	queue, err := carillon.OpenQueue[string, int](t.Context(), cluster.Client(), "q", &carillon.QueueOptions{Retries: 3})
	equal(t, err, nil)
	return cluster, queue
}

func length(_ context.Context, task *carillon.Task[string]) (int, error) {
	task.Logf("attempt %d", task.Attempt)
	switch {
	case task.Payload == "":
		return 0, errors.New("empty")
	case task.Payload == "later" && task.Attempt == 1:
		return 0, carillon.Snooze(time.Hour)
	}
	return len(task.Payload), nil
}

func TestEnqueuedShowsRunsWithTheirOptionsAfterDeduplication(t *testing.T) {
	cluster, queue := open(t)
	key := carillon.Key("k")

	ids, err := queue.EnqueueMany(t.Context(), []carillon.Item[string]{
		{Payload: "first", Options: []carillon.Option{key, carillon.Delay(time.Hour)}},
		{Payload: "updated", Options: []carillon.Option{key, carillon.OnSameKey(carillon.Update)}},
		{Payload: "ignored", Options: []carillon.Option{key}},
		{Payload: "replacing", Options: []carillon.Option{key, carillon.OnSameKey(carillon.Replace), carillon.Priority(5)}},
	})

	equal(t, err, nil)
	equal(t, ids, []string{"run-1", "run-1", "run-1", "run-2"})
	equal(t, carillontest.Enqueued[string](t, cluster, "q"), []carillontest.EnqueuedRun[string]{
		{ID: "run-1", State: carillon.StateCancelled, Payload: "updated", Key: "k", OnSameKey: carillon.Update, Delay: time.Hour},
		{ID: "run-2", State: carillon.StatePending, Payload: "replacing", Key: "k", OnSameKey: carillon.Replace, Priority: 5},
	})
	equal(t, len(carillontest.Enqueued[string](t, cluster, "other")), 0)
}

func TestARepeatedRequestIDEnqueuesOnce(t *testing.T) {
	cluster, queue := open(t)

	for range 2 {
		queue.Enqueue(t.Context(), "a", carillon.RequestID("mine"))
	}

	equal(t, len(carillontest.Enqueued[string](t, cluster, "q")), 1)
}

func TestRepeatedReportsThatTheRunAlreadyExisted(t *testing.T) {
	_, queue := open(t)
	key := carillon.Key("k")
	for _, c := range []struct {
		options []carillon.Option
		want    bool
	}{
		{[]carillon.Option{key}, false},
		{[]carillon.Option{key}, true},
		{[]carillon.Option{key, carillon.OnSameKey(carillon.Update)}, true},
		{[]carillon.Option{key, carillon.OnSameKey(carillon.Replace)}, false},
		{[]carillon.Option{key, carillon.RequestID("a")}, true},
		{[]carillon.Option{carillon.RequestID("b")}, false},
		{[]carillon.Option{carillon.RequestID("b")}, true},
	} {
		repeated := !c.want

		_, err := queue.Enqueue(t.Context(), "", append(c.options, carillon.Repeated(&repeated))...)

		equal(t, []any{repeated, err}, []any{c.want, nil})
	}
}

func TestRepeatedIsSetForEachItem(t *testing.T) {
	_, queue := open(t)
	var flags [4]bool
	item := func(key string, index int) carillon.Item[string] {
		return carillon.Item[string]{Options: []carillon.Option{carillon.Key(key), carillon.Repeated(&flags[index])}}
	}

	queue.EnqueueMany(t.Context(), []carillon.Item[string]{item("a", 0), item("a", 1)})
	queue.EnqueueManyThen(t.Context(), []carillon.Item[string]{item("b", 2), item("a", 3)}, carillon.FollowUp{Job: "q"})

	equal(t, flags, [4]bool{false, true, false, true})
}

func TestJobsAreRecorded(t *testing.T) {
	cluster, _ := open(t)

	equal(t, cluster.Client().PutJob(t.Context(), carillon.Job{Name: "report", Schedule: "@daily"}), nil)

	equal(t, cluster.Job("q"), map[string]any{"retries": 3.0})
	equal(t, cluster.Job("report"), map[string]any{"name": "report", "schedule": "@daily"})
}

func TestRefusalsReachTheProducer(t *testing.T) {
	cluster, queue := open(t)

	_, tooLarge := queue.Enqueue(t.Context(), strings.Repeat("x", 1<<20+1))
	cluster.Refuse(&carillon.Error{Status: http.StatusTooManyRequests})
	_, full := queue.Enqueue(t.Context(), "a")

	equal(t, errors.Is(tooLarge, carillon.ErrInvalid), true)
	equal(t, errors.Is(full, carillon.ErrOverloaded), true)
	equal(t, errors.Is(queue.Work(t.Context(), length, nil), carillon.ErrInvalid), true)
	equal(t, len(carillontest.Enqueued[string](t, cluster, "q")), 0)
}

func TestDrainFinishesRunsForWaitingProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, queue := open(t)
		failing, _ := queue.Enqueue(t.Context(), "")
		cancelled, _ := queue.Enqueue(t.Context(), "cancelled")
		_, cancelErr := queue.Cancel(t.Context(), cancelled)
		equal(t, cancelErr, nil)
		result := make(chan int)
		go func() {
			value, _ := queue.Run(t.Context(), "later")
			result <- value
		}()
		synctest.Wait()

		first := carillontest.Drain(t.Context(), cluster, "q", length)
		second := carillontest.Drain(t.Context(), cluster, "q", length)

		equal(t, []int{len(first), len(second), <-result}, []int{2, 1, 5})
		_, err := queue.Wait(t.Context(), failing)
		equal(t, err.Error(), "carillon: run run-1 of q: failed: empty")
		output, _ := cluster.Client().Output(t.Context(), "run-3")
		equal(t, output, "attempt 1\nattempt 2\n")
	})
}

func TestRunTreatsAHandlerAsAWorkerWould(t *testing.T) {
	type payload struct{ Sent, private string }

	copied := carillontest.Run(t.Context(), func(_ context.Context, task *carillon.Task[payload]) (string, error) {
		task.Progress(50, "half")
		return task.Payload.Sent + task.Payload.private, nil
	}, payload{"sent", "lost"})
	omitted := carillontest.Run(t.Context(), func(context.Context, *carillon.Task[int]) (any, error) { return t.Name, nil }, 1)
	panicked := carillontest.Run(t.Context(), func(context.Context, *carillon.Task[int]) (int, error) { panic("boom") }, 1)

	equal(t, copied, carillontest.Outcome[string]{Result: "sent", Progress: []carillon.Progress{{Percent: 50, Text: "half"}}})
	equal(t, omitted.Err == nil && strings.Contains(omitted.Output, "the result is left out"), true)
	var panicError *carillon.PanicError
	equal(t, errors.As(panicked.Err, &panicError) && panicError.Value == "boom", true)
}
