package carillon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func errorOf[T any](_ T, err error) error { return err }

func TestEveryCallKeepsItsDeadline(t *testing.T) {
	type queue = *Queue[int, int]
	for name, call := range map[string]func(context.Context, queue) error{
		"OpenQueue":   func(ctx context.Context, q queue) error { return errorOf(OpenQueue[int, int](ctx, q.client, "q", nil)) },
		"PutJob":      func(ctx context.Context, q queue) error { return q.client.PutJob(ctx, Job{}) },
		"Enqueue":     func(ctx context.Context, q queue) error { return errorOf(q.Enqueue(ctx, 1)) },
		"RequestID":   func(ctx context.Context, q queue) error { return errorOf(q.Enqueue(ctx, 1, RequestID("r"))) },
		"EnqueueMany": func(ctx context.Context, q queue) error { return errorOf(q.EnqueueMany(ctx, make([]Item[int], 501))) },
		"Wait":        func(ctx context.Context, q queue) error { return errorOf(q.Wait(ctx, "r")) },
		"Cancel":      func(ctx context.Context, q queue) error { _, err := q.Cancel(ctx, "r"); return err },
		"Schedule":    func(ctx context.Context, q queue) error { return errorOf(q.Schedule(ctx, Schedule[int]{})) },
	} {
		for _, host := range []string{"down", "silent"} {
			t.Run(name+" "+host, func(t *testing.T) {
				scenario(t, host, func(t *testing.T, n *network) {
					n.set("", "down")
					enqueue(t.Context(), n, "ahead, without a deadline")
					started := time.Now()
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()

					err := call(ctx, NewQueue[int, int](n.client, "q"))

					is(t, err, context.DeadlineExceeded)
					equal(t, time.Since(started), time.Second)
				})
			})
		}
	}
}

func TestCallsWithShortDeadlinesLeaveASilentServer(t *testing.T) {
	scenario(t, "silent a", func(t *testing.T, n *network) {
		n.set("a")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		is(t, (<-enqueue(ctx, n, 1)).err, context.DeadlineExceeded)
		n.expect("POST silent/v1/queues/q/runs")
		synctest.Wait()

		done := enqueue(t.Context(), n, 2)

		equal(t, n.expect(enqueueRoute).accept(), []string{"2"})
		must(t, (<-done).err)
	})
}
