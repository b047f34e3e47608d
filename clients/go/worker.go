package carillon

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

const (
	// How long a worker tries to hand its attempts back. If it cannot, they are lost when their leases expire.
	handBackTimeout = 5 * time.Second
	// How long Work waits for cancelled handlers to return.
	cleanupTimeout = time.Second
)

// WorkOptions configures [Queue.Work] and [Client.Work].
type WorkOptions struct {
	// Slots is the maximum number of concurrent attempts, up to 1,000. Default: 1.
	Slots int
	// Tags are matched against the tags of the job.
	Tags map[string]string
	// Name is the display name: up to 60 letters, digits, dots, underscores and hyphens. Default: "worker".
	Name string
	// ShutdownTimeout is how long running attempts may continue after the context has ended. Default: 25 seconds. If
	// it is negative, they are handed back at once.
	ShutdownTimeout time.Duration
	// Abort cuts a shutdown short: once the context has ended and this channel is closed, running attempts are handed
	// back without waiting for ShutdownTimeout. It is optional.
	Abort <-chan struct{}
	// RetryUndecodable retries a run whose payload does not decode, like any failed run, so that a newer worker can
	// process it during a rolling deployment. By default the run fails without a retry.
	RetryUndecodable bool
	// DisableErrorLog stops the worker from logging the errors that handlers return. By default it logs ten a minute,
	// except those of [Permanent], [RetryAfter] and [Snooze]. Panics are always logged.
	DisableErrorLog bool
}

// Work processes the queue's runs until the context ends, calling the handler in a goroutine for each attempt. Options
// may be nil.
//
// When the context ends, the worker starts nothing more and lets running attempts finish. After ShutdownTimeout it
// cancels their contexts and hands them back, which uses up no retry. Work then returns nil, or an error that wraps
// [ErrUnavailable] if it could not report all attempts within another five seconds. Handlers get the values of the
// context, but not its cancellation.
//
// The worker logs and outlasts unavailable servers and a missing job. Work returns early only if a server rejects the
// worker, with [ErrUnauthorized], [ErrForbidden] or [ErrInvalid].
func (q *Queue[P, R]) Work(ctx context.Context, handler Handler[P, R], options *WorkOptions) error {
	return q.client.Work(ctx, []Route{q.Route(handler)}, options)
}

// Work is like [Queue.Work] for up to 100 queues, which share the worker's slots. A free slot goes to the first queue
// that has a run to start. If any route has a weight, the queues get attempts in the ratio of their weights instead.
// On older servers they take equal turns.
func (c *Client) Work(ctx context.Context, routes []Route, options *WorkOptions) error {
	pool, err := newPool(routes)
	if err != nil {
		return err
	}
	if ctx.Err() != nil {
		return nil
	}
	if options == nil {
		options = &WorkOptions{}
	}
	id := make([]byte, 16)
	rand.Read(id)
	w := &worker{ctx: context.WithoutCancel(ctx), logger: c.logger.With("queue", strings.Join(pool.Jobs, ","))}
	if !options.DisableErrorLog {
		w.errorLog = &errorLog{logger: w.logger}
		defer w.errorLog.flush()
	}
	w.handler = w.reportUndecodable(pool.handle, options.RetryUndecodable)
	for _, middleware := range slices.Backward(c.middleware) {
		w.handler = middleware.Wrap(w.handler)
	}
	w.session = newSession(workerIdentity{
		Worker:  hex.EncodeToString(id),
		pool:    pool,
		Partial: len(pool.Jobs) > 1,
		Name:    cmp.Or(options.Name, "worker"),
		Slots:   cmp.Or(options.Slots, 1),
		Tags:    maps.Clone(options.Tags),
	}, w.start)
	defer w.stopHandlers()

	connected, disconnect := context.WithCancel(w.ctx)
	defer disconnect()
	leaving, markLeaving := context.WithCancel(connected)
	defer markLeaving()
	link := &link{client: c, session: w.session, logger: w.logger, leaving: leaving}
	ended := make(chan error, 1)
	go func() { ended <- link.run(connected) }()

	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	w.session.leave()
	markLeaving()
	select {
	case err := <-ended:
		return err
	case <-options.Abort:
	case <-time.After(cmp.Or(options.ShutdownTimeout, 25*time.Second)):
	}
	w.session.handBackRunning()
	defer time.AfterFunc(handBackTimeout, disconnect).Stop()
	return <-ended
}

// worker runs the handlers of a session.
type worker struct {
	ctx      context.Context
	handler  RawHandler
	logger   *slog.Logger
	errorLog *errorLog // nil if disabled
	session  *session
	handlers sync.WaitGroup
}

func (w *worker) start(task assignment, e *execution) {
	ctx, cancel := context.WithCancelCause(w.ctx)
	e.cancel = cancel
	w.handlers.Go(func() {
		defer cancel(nil)
		end, output := w.execute(ctx, task, e)
		w.session.update(e, func() {
			e.output.write([]byte(output))
			e.end = end
		})
	})
}

// execute returns how the attempt ended, and text to append to its output.
func (w *worker) execute(ctx context.Context, task assignment, e *execution) (end *ending, output string) {
	if task.TimeoutMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(task.TimeoutMs)*time.Millisecond)
		defer cancel()
	}
	fail := func(err error) {
		end, output = failure(err, errors.Is(context.Cause(ctx), ErrLeaseExpired))
		if errors.As(err, new(*PanicError)) {
			w.logger.ErrorContext(ctx, "carillon: the handler panicked", "run", task.Run, "error", output)
			return
		}
		expected := end.Retry != nil || end.Snooze != "" || errors.Is(ctx.Err(), context.Canceled)
		if w.errorLog != nil && !expected && !errors.As(err, new(*DecodeError)) {
			w.errorLog.add(ctx, task, strings.TrimSpace(output))
		}
	}
	// The methods of the payload, the result and the error are application code too, and may panic.
	panicked := attempt.Guard(func() error {
		if result, err := w.handler(ctx, w.newTask(task, e)); err != nil {
			fail(err)
		} else {
			end = &ending{}
			end.Result, output = attempt.EncodeResult(result, task.MaxResultBytes)
			end.ResultOmitted = end.Result == nil
		}
		return nil
	})
	if panicked != nil {
		fail(panicked)
	}
	return end, output
}

func (w *worker) newTask(task assignment, e *execution) *Task[json.RawMessage] {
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
		Output:        outputWriter{w.session, e},
		Progress: func(percent int, text string) {
			progress := &Progress{min(max(percent, 0), 100), truncate(text, reasonCharactersMax)}
			w.session.update(e, func() { e.progress, e.progressSent = progress, false })
		},
	}
}

// reportUndecodable logs payloads that do not decode. With retry, their failure is no longer permanent.
func (w *worker) reportUndecodable(handler RawHandler, retry bool) RawHandler {
	return func(ctx context.Context, task *Task[json.RawMessage]) (any, error) {
		result, err := handler(ctx, task)
		if undecodable := (*DecodeError)(nil); errors.As(err, &undecodable) {
			w.logger.ErrorContext(ctx, "carillon: the payload does not decode", "run", task.RunID, "error", undecodable.Err)
			if retry {
				return nil, undecodable
			}
		}
		return result, err
	}
}

// stopHandlers cancels the handlers that are still running, and gives them a moment to clean up.
func (w *worker) stopHandlers() {
	w.session.handBackRunning()
	returned := make(chan struct{})
	go func() {
		w.handlers.Wait()
		close(returned)
	}()
	select {
	case <-returned:
	case <-time.After(cleanupTimeout):
		w.logger.WarnContext(w.ctx, "carillon: the worker has ended, but a cancelled handler is still running")
	}
}

type outputWriter struct {
	session   *session
	execution *execution
}

func (w outputWriter) Write(text []byte) (int, error) {
	w.session.update(w.execution, func() { w.execution.output.write(text) })
	return len(text), nil
}
