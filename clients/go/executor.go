package carillon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

const (
	// How long a worker waits for cancelled handlers to return.
	cleanupTimeout = time.Second
	// How long a failure or a snooze waits for a pending checkpoint.
	flushTimeout = 10 * time.Second
	// The same for a hand-back. With cleanupTimeout, it leaves a second of handBackTimeout.
	handBackFlushTimeout = 3 * time.Second
)

// executor runs the handlers of a session.
type executor struct {
	client *Client
	// The first context never ends, and the second ends when the worker stops sending requests.
	ctx, connected context.Context
	handler        RawHandler
	logger         *slog.Logger
	errorLog       *errorLog // nil if disabled
	session        *session
	handlers       sync.WaitGroup
}

func (x *executor) start(task assignment, e *execution) {
	ctx, cancel := context.WithCancelCause(x.ctx)
	e.cancel, e.returned = cancel, make(chan struct{})
	e.checkpoints = &checkpoints{client: x.client, task: &task, ctx: x.connected, warn: x.warner(task.Run, e)}
	x.handlers.Go(func() {
		defer cancel(nil)
		end, output := x.execute(ctx, task, e)
		close(e.returned)
		if (end.Error != "" || end.HandBack != "") && !errors.Is(context.Cause(ctx), ErrShutdown) {
			e.checkpoints.flushWithin(flushTimeout)
		}
		x.session.update(e, func() {
			if !e.interrupted {
				e.checkpoints.close()
				e.output.write([]byte(output))
				e.end = end
			}
		})
	})
}

// warner returns a function that writes each kind of warning once to the attempt's output, and once to the client's log.
func (x *executor) warner(run string, e *execution) func(kind, message string) {
	return func(kind, message string) {
		x.client.warnOnce(x.ctx, kind, message, "run", run)
		x.session.update(e, func() {
			if !slices.Contains(e.warned, kind) {
				e.warned = append(e.warned, kind)
				e.output.write([]byte("carillon: " + message + "\n"))
			}
		})
	}
}

// execute returns how the attempt ended, and text to append to its output.
func (x *executor) execute(ctx context.Context, task assignment, e *execution) (end *ending, output string) {
	if !e.deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, e.deadline)
		defer cancel()
	}
	warn := x.warner(task.Run, e)
	fail := func(err error) {
		end, output = failure(err, errors.Is(context.Cause(ctx), ErrLeaseExpired), warn)
		if errors.As(err, new(*PanicError)) {
			x.logger.ErrorContext(ctx, "carillon: the handler panicked", "run", task.Run, "error", output)
			return
		}
		expected := end.Retry != nil || end.Snooze != "" || errors.Is(ctx.Err(), context.Canceled)
		if x.errorLog != nil && !expected && !errors.As(err, new(*DecodeError)) {
			x.errorLog.add(ctx, task, strings.TrimSpace(output))
		}
	}
	// The methods of the payload, the result and the error are application code too, and may panic.
	panicked := attempt.Guard(func() error {
		if result, err := x.handler(ctx, x.newTask(task, e, warn)); err != nil {
			fail(err)
		} else {
			end = &ending{}
			if end.Result, end.Omission = attempt.EncodeResult(result, task.MaxResultBytes); end.Result == nil {
				end.ResultOmitted, output = true, attempt.OmissionNote(end.Omission)
			}
		}
		return nil
	})
	if panicked != nil {
		fail(panicked)
	}
	return end, output
}

func (x *executor) newTask(task assignment, e *execution, warn func(kind, message string)) *Task[json.RawMessage] {
	return &Task[json.RawMessage]{
		Payload:       task.Input,
		Queue:         task.Job,
		RunID:         task.Run,
		ExecutionID:   task.Execution,
		Attempt:       task.Attempt,
		IsLastAttempt: task.LastAttempt,
		Retries:       task.Retries,
		Timeout:       time.Duration(task.TimeoutMs) * time.Millisecond,
		Fence:         task.Fence,
		ScheduledAt:   task.ScheduledAt,
		ScheduleKey:   task.ScheduleKey,
		Parents:       task.Parents,
		Workflow:      task.Workflow,
		Headers:       task.Headers,
		Traceparent:   cmp.Or(task.Traceparent, task.Headers["traceparent"]),
		Batch:         task.Batch,
		Event:         task.Event,
		Type:          task.Type,
		RetriesUsed:   task.RetriesUsed,
		EnqueuedAt:    time.UnixMilli(task.EnqueuedMs),
		Checkpoint:    task.Checkpoint,
		Save:          e.checkpoints.save,
		SaveAndWait:   e.checkpoints.saveAndWait,
		Output:        outputWriter{x, e},
		Progress: func(percent int, text string) {
			progress := &Progress{min(max(percent, 0), 100), truncate(text, reasonCharactersMax)}
			if progress.Percent != percent {
				warn("percent", fmt.Sprintf("the progress %d is reported as %d; allowed: 0 to 100", percent, progress.Percent))
			}
			if progress.Text != text {
				warn("progress", fmt.Sprintf("the progress text is shortened to its limit of %d characters", reasonCharactersMax))
			}
			x.session.update(e, func() { e.progress, e.progressSent = progress, false })
		},
	}
}

// reportUndecodable logs payloads that do not decode.
func (x *executor) reportUndecodable(handler RawHandler) RawHandler {
	return func(ctx context.Context, task *Task[json.RawMessage]) (any, error) {
		result, err := handler(ctx, task)
		if undecodable := (*DecodeError)(nil); errors.As(err, &undecodable) {
			x.logger.ErrorContext(ctx, "carillon: the payload does not decode", "run", task.RunID, "error", undecodable.Err)
		}
		return result, err
	}
}

// handBackRunning first gives each handler a moment to save a last checkpoint, and writes it.
func (x *executor) handBackRunning() {
	var flushes sync.WaitGroup
	for _, e := range x.session.interrupt() {
		flushes.Go(func() {
			select {
			case <-e.returned:
			case <-time.After(cleanupTimeout):
			}
			e.checkpoints.flushWithin(handBackFlushTimeout)
		})
	}
	flushes.Wait()
	x.session.handBackRunning()
}

// stopHandlers cancels the handlers that are still running, and gives them a moment to clean up.
func (x *executor) stopHandlers() {
	x.session.handBackRunning()
	returned := make(chan struct{})
	go func() {
		x.handlers.Wait()
		close(returned)
	}()
	select {
	case <-returned:
	case <-time.After(cleanupTimeout):
		x.logger.WarnContext(x.ctx, "carillon: the worker has ended, but a cancelled handler is still running")
	}
}

type outputWriter struct {
	executor  *executor
	execution *execution
}

func (w outputWriter) Write(text []byte) (int, error) {
	x, e, dropped := w.executor, w.execution, false
	x.session.update(e, func() { dropped = e.output.write(text) })
	if dropped {
		x.client.warnOnce(x.ctx, "output", droppedNote, "execution", e.id)
	}
	return len(text), nil
}
