package carillontest

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"carillon.invalid/carillon"
)

// EnqueuedRun is a run that was enqueued, with its options.
type EnqueuedRun[P any] struct {
	ID             string
	State          carillon.State
	Payload        P
	Delay          time.Duration
	At             time.Time
	Key            string
	KeyFor         time.Duration
	OnSameKey      carillon.KeyPolicy
	ConcurrencyKey string
	Priority       int
	Inputs         map[string]string
	AttemptTimeout time.Duration
	// Retries is nil unless the run has its own.
	Retries *int
	Headers map[string]string
	Type    string
	// Retry is nil unless the run has its own policy.
	Retry       *carillon.RetryPolicy
	StartWithin time.Duration
	ExpiresIn   time.Duration
}

// Enqueued returns all runs of a queue in the order in which they were enqueued, including finished ones. It fails
// the test if a payload does not decode as P.
func Enqueued[P any](t testing.TB, cluster *Cluster, queue string) []EnqueuedRun[P] {
	t.Helper()
	return decodeRuns[P](t, cluster.snapshot(queue))
}

// EnqueuedOf is like [Enqueued], for the runs of one type.
func EnqueuedOf[P, R any](t testing.TB, cluster *Cluster, runType *carillon.Type[P, R]) []EnqueuedRun[P] {
	t.Helper()
	isOther := func(run storedRun) bool { return run.Type != runType.Name() }
	return decodeRuns[P](t, slices.DeleteFunc(cluster.snapshot(runType.Queue()), isOther))
}

func decodeRuns[P any](t testing.TB, stored []storedRun) []EnqueuedRun[P] {
	t.Helper()
	var runs []EnqueuedRun[P]
	for _, run := range stored {
		fields := run.fields
		enqueued := EnqueuedRun[P]{
			ID:             run.ID,
			State:          run.State,
			Delay:          duration(fields.Delay),
			At:             fields.At,
			Key:            fields.Key,
			KeyFor:         duration(fields.KeyFor),
			OnSameKey:      fields.OnSameKey,
			ConcurrencyKey: fields.ConcurrencyKey,
			Priority:       fields.Priority,
			Inputs:         fields.Inputs,
			AttemptTimeout: duration(fields.AttemptTimeout),
			Retries:        fields.Retries,
			Headers:        fields.Headers,
			Type:           fields.Type,
			Retry:          fields.Retry,
			StartWithin:    duration(fields.StartWithin),
			ExpiresIn:      duration(fields.ExpiresIn),
		}
		if err := json.Unmarshal(fields.Payload, &enqueued.Payload); err != nil {
			t.Fatalf("carillontest: the payload of %s in queue %s does not decode: %v", run.ID, run.Job, err)
		}
		runs = append(runs, enqueued)
	}
	return runs
}

// snapshot copies the runs of a queue, so that application code need not run with the lock held.
func (c *Cluster) snapshot(queue string) []storedRun {
	c.mu.Lock()
	defer c.mu.Unlock()
	var runs []storedRun
	for _, run := range c.runs {
		if run.Job == queue && !run.deleted {
			runs = append(runs, *run)
		}
	}
	return runs
}
