package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"carillon.invalid/carillon"
)

var reasons = map[error]string{
	carillon.ErrStopped:      "cancelled",
	carillon.ErrShutdown:     "shutdown",
	carillon.ErrLeaseExpired: "lease-expired",
	context.DeadlineExceeded: "timeout",
}

type instruction struct {
	Do, Log, Text, Message string
	Percent                *int
	Bytes, Ms              int
	Wait                   bool
	Save                   []json.RawMessage
	Awaited                bool
}

// wrapped does not include its cause in its text, unlike the errors of fmt.Errorf.
type wrapped struct{ cause error }

func (wrapped) Error() string   { return "wrapped" }
func (w wrapped) Unwrap() error { return w.cause }

func handle(ctx context.Context, task *carillon.Task[json.RawMessage]) (any, error) {
	omitted := slices.ContainsFunc(task.Parents, func(parent carillon.Parent) bool { return parent.ResultOmitted })
	started := object{"event": "started", "queue": task.Queue, "run": task.RunID, "attempt": task.Attempt, "omitted": omitted}
	started["type"], started["checkpoint"] = task.Type, task.Checkpoint
	if !task.EnqueuedAt.IsZero() {
		started["enqueued_ms"], started["retries_used"] = task.EnqueuedAt.UnixMilli(), task.RetriesUsed
	}
	emit(started)
	var given instruction
	if json.Unmarshal(task.Payload, &given) != nil || given.Do == "" {
		return task.Payload, nil
	}
	if given.Save != nil && task.Attempt == 1 {
		if err := save(ctx, task, given); err != nil {
			return nil, err
		}
	}
	if given.Do == "wait" || given.Wait {
		if err := wait(ctx, task, given); err != nil {
			return nil, err
		}
	}
	switch given.Do {
	case "wait":
		return "released", nil
	case "batch":
		return task.Batch.ID, nil
	case "headers":
		return task.Headers, nil
	case "big":
		return strings.Repeat("x", given.Bytes), nil
	case "unserializable":
		return make(chan int), nil
	case "snooze", "exact", "throw":
		if task.Attempt > 1 {
			return task.Attempt, nil
		}
		if given.Do == "snooze" {
			return nil, carillon.Snooze(milliseconds(given.Ms))
		}
		if given.Do == "exact" {
			return nil, carillon.RetryExactly(milliseconds(given.Ms), errors.New(given.Message))
		}
		return nil, errors.New(given.Message)
	case "wrap":
		return nil, wrapped{errors.New(given.Message)}
	case "fail":
		return nil, carillon.Permanent(errors.New(given.Message))
	case "panic":
		panic(given.Message)
	case "block":
		time.Sleep(milliseconds(given.Ms))
		return "unblocked", nil
	}
	return nil, fmt.Errorf("unknown instruction %q", given.Do)
}

func save(ctx context.Context, task *carillon.Task[json.RawMessage], given instruction) (err error) {
	for _, value := range given.Save {
		if given.Awaited {
			err = task.SaveAndWait(ctx, value)
		} else {
			err = task.Save(value)
		}
		if err != nil {
			return err
		}
	}
	emit(object{"event": "saved", "run": task.RunID})
	return nil
}

func wait(ctx context.Context, task *carillon.Task[json.RawMessage], given instruction) error {
	if given.Log != "" {
		task.Logf("%s", given.Log)
	}
	if given.Percent != nil {
		task.Progress(*given.Percent, given.Text)
	}
	select {
	case <-released.Done():
		return nil
	case <-ctx.Done():
		emit(object{"event": "aborted", "queue": task.Queue, "run": task.RunID, "reason": reasons[context.Cause(ctx)]})
		return ctx.Err()
	}
}
