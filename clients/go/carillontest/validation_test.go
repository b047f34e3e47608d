package carillontest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

func TestAClusterRefusesWhatAServerWouldRefuse(t *testing.T) {
	client := carillontest.NewCluster().Client()

	_, badName := carillon.OpenQueue[int, int](t.Context(), client, "emailQueue", nil)
	badField := client.PutJob(t.Context(), carillon.Job{Name: "a", Fields: map[string]any{"time_zone": "UTC"}})

	equal(t, errors.Is(badName, carillon.ErrInvalid), true)
	equal(t, errors.Is(badField, carillon.ErrInvalid), true)
}

func TestWaitingForAnOmittedResultFailsWithTheReason(t *testing.T) {
	cluster := carillontest.NewCluster()
	queue := carillon.NewQueue[int, any](cluster.Client(), "q")
	results := []any{nil, strings.Repeat("x", 1_100_000), errors.New("lost")}
	var ids []string
	for index := range results {
		id, _ := queue.Enqueue(t.Context(), index)
		ids = append(ids, id)
	}
	carillontest.Drain(t.Context(), cluster, "q", func(_ context.Context, task *carillon.Task[int]) (any, error) {
		return results[task.Payload], nil
	})

	for index, want := range []string{"<nil>", "it has 1100002 bytes", "no exported fields"} {
		_, err := queue.Wait(t.Context(), ids[index])
		run, _ := cluster.Client().WaitRun(t.Context(), ids[index])

		equal(t, strings.Contains(fmt.Sprint(err), want), true)
		equal(t, run.State, carillon.StateSucceeded)
	}
}

func TestAValueThatJSONWouldEmptyIsRefused(t *testing.T) {
	type order struct{ id int }
	cluster := carillontest.NewCluster()

	_, err := carillon.NewQueue[order, int](cluster.Client(), "q").Enqueue(t.Context(), order{7})
	saved := carillontest.Run(t.Context(), func(_ context.Context, task *carillon.Task[int]) (int, error) {
		return 0, task.Save(order{7})
	}, 1)

	for _, err := range []error{err, saved.Err} {
		equal(t, strings.Contains(fmt.Sprint(err), "carillontest_test.order, which becomes {} in JSON"), true)
	}
}
