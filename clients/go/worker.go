package carillon

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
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

// WorkOptions configures [Queue.Work].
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
	if handler == nil {
		return fmt.Errorf("%w: the handler is nil", ErrInvalid)
	}
	if ctx.Err() != nil {
		return nil
	}
	if options == nil {
		options = &WorkOptions{}
	}
	id := make([]byte, 16)
	rand.Read(id)
	w := &worker[P, R]{ctx: context.WithoutCancel(ctx), handler: handler, logger: q.client.logger.With("queue", q.name)}
	w.session = newSession(workerIdentity{
		Worker: hex.EncodeToString(id),
		Jobs:   []string{q.name},
		Name:   cmp.Or(options.Name, "worker"),
		Slots:  cmp.Or(options.Slots, 1),
		Tags:   maps.Clone(options.Tags),
	}, w.start)
	defer w.stopHandlers()

	connected, disconnect := context.WithCancel(w.ctx)
	defer disconnect()
	leaving, markLeaving := context.WithCancel(connected)
	defer markLeaving()
	link := &link{client: q.client, session: w.session, logger: w.logger, leaving: leaving}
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
type worker[P, R any] struct {
	ctx      context.Context
	handler  Handler[P, R]
	logger   *slog.Logger
	session  *session
	handlers sync.WaitGroup
}

func (w *worker[P, R]) start(task assignment, e *execution) {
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
func (w *worker[P, R]) execute(ctx context.Context, task assignment, e *execution) (end *ending, output string) {
	if task.TimeoutMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(task.TimeoutMs)*time.Millisecond)
		defer cancel()
	}
	fail := func(err error) { end, output = failure(err, errors.Is(context.Cause(ctx), ErrLeaseExpired)) }
	// The methods of the payload, the result and the error are application code too, and may panic.
	panicked := attempt.Guard(func() error {
		if result, err := w.call(ctx, task, e); err != nil {
			fail(err)
		} else {
			end = &ending{}
			end.Result, output = attempt.EncodeResult(result, task.MaxResultBytes)
		}
		return nil
	})
	if panicked != nil {
		fail(panicked)
		w.logger.ErrorContext(ctx, "carillon: the handler panicked", "run", task.Run, "error", output)
	}
	return end, output
}

func (w *worker[P, R]) call(ctx context.Context, task assignment, e *execution) (any, error) {
	typed := &Task[P]{
		Queue:       task.Job,
		RunID:       task.Run,
		ExecutionID: task.Execution,
		Attempt:     task.Attempt,
		Fence:       task.Fence,
		ScheduledAt: task.ScheduledAt,
		Parents:     task.Parents,
		Workflow:    task.Workflow,
		Headers:     task.Headers,
		Batch:       task.Batch,
		Event:       task.Event,
		Output:      outputWriter{w.session, e},
		Progress: func(percent int, text string) {
			progress := &Progress{min(max(percent, 0), 100), truncate(text, reasonCharactersMax)}
			w.session.update(e, func() { e.progress, e.progressSent = progress, false })
		},
	}
	if len(task.Input) > 0 {
		if err := json.Unmarshal(task.Input, &typed.Payload); err != nil {
			w.logger.ErrorContext(ctx, "carillon: the payload does not decode", "run", task.Run, "error", err)
			return nil, Permanent(fmt.Errorf("the payload does not decode: %w", err))
		}
	}
	return w.handler(ctx, typed)
}

// stopHandlers cancels the handlers that are still running, and gives them a moment to clean up.
func (w *worker[P, R]) stopHandlers() {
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
