package carillontest

import (
	"encoding/json"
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
}

// Enqueued returns all runs of a queue in the order in which they were enqueued, including finished ones. It fails
// the test if a payload does not decode as P.
func Enqueued[P any](t testing.TB, cluster *Cluster, queue string) []EnqueuedRun[P] {
	t.Helper()
	var runs []EnqueuedRun[P]
	for _, run := range cluster.snapshot(queue) {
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
		}
		if err := json.Unmarshal(fields.Payload, &enqueued.Payload); err != nil {
			t.Fatalf("carillontest: the payload of %s in queue %s does not decode: %v", run.ID, queue, err)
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
		if run.Job == queue {
			runs = append(runs, *run)
		}
	}
	return runs
}
