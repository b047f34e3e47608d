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

type instruction struct {
	Do, Log, Text, Message string
	Percent                *int
	Bytes, Ms              int
	Wait                   bool
}

// wrapped does not include its cause in its text, unlike the errors of fmt.Errorf.
type wrapped struct{ cause error }

func (wrapped) Error() string   { return "wrapped" }
func (w wrapped) Unwrap() error { return w.cause }

func handle(ctx context.Context, task *carillon.Task[json.RawMessage]) (any, error) {
	omitted := slices.ContainsFunc(task.Parents, func(parent carillon.Parent) bool { return parent.ResultOmitted })
	emit(object{"event": "started", "queue": task.Queue, "run": task.RunID, "attempt": task.Attempt, "omitted": omitted})
	var given instruction
	if json.Unmarshal(task.Payload, &given) != nil || given.Do == "" {
		return task.Payload, nil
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
	case "snooze", "throw":
		if task.Attempt > 1 {
			return task.Attempt, nil
		}
		if given.Do == "snooze" {
			return nil, carillon.Snooze(milliseconds(given.Ms))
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
		emit(object{"event": "aborted", "queue": task.Queue, "run": task.RunID})
		return ctx.Err()
	}
}
