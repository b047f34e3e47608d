package carillontest_test

import (
	"context"
	"testing"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

func TestCancelReturnsWhatItDidAndEndsTheContextOfARunningHandler(t *testing.T) {
	cluster, queue := open(t)
	ids, err := queue.EnqueueMany(t.Context(), []carillon.Item[string]{{Payload: "sent"}, {Payload: "running"}, {Payload: "waiting"}})
	equal(t, err, nil)
	var results []carillon.CancelResult
	var cause error

	carillontest.Drain(t.Context(), cluster, "q", func(ctx context.Context, task *carillon.Task[string]) (int, error) {
		if task.Payload == "running" {
			for _, id := range ids {
				result, _ := queue.Cancel(t.Context(), id)
				results = append(results, result)
			}
			cause = context.Cause(ctx)
		}
		return 0, cause
	})

	equal(t, cause, carillon.ErrStopped)
	equal(t, results, []carillon.CancelResult{
		{Outcome: carillon.CancelOutcomeAlreadyFinished, State: carillon.StateSucceeded},
		{Outcome: carillon.CancelOutcomeStopping, State: carillon.StateRunning},
		{Outcome: carillon.CancelOutcomeCancelled, State: carillon.StateCancelled},
	})
}
