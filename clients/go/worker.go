package carillon

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// How long a worker tries to hand its attempts back. If it cannot, they are lost when their leases expire.
	handBackTimeout = 5 * time.Second
	slotsMax        = 1000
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
	// Deprecated: It has no effect. A run whose payload does not decode is always retried.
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
//
// A queue can have several routes for different types. The worker then receives only those types, and takes no work
// until the cluster is new enough to support that.
func (c *Client) Work(ctx context.Context, routes []Route, options *WorkOptions) error {
	worker, err := c.NewWorker(routes, options)
	if err != nil {
		return err
	}
	return worker.Work(ctx)
}

// Worker is a worker whose slots can be changed while it works. It is safe for concurrent use.
type Worker struct {
	options  WorkOptions
	executor *executor
	started  atomic.Bool
}

// NewWorker returns a worker for the arguments of [Client.Work], without starting it.
func (c *Client) NewWorker(routes []Route, options *WorkOptions) (*Worker, error) {
	pool, err := newPool(routes)
	if err != nil {
		return nil, err
	}
	if options == nil {
		options = &WorkOptions{}
	}
	id := make([]byte, 16)
	rand.Read(id)
	x := &executor{client: c, logger: c.logger.With("queue", strings.Join(pool.Jobs, ","))}
	if !options.DisableErrorLog {
		x.errorLog = &errorLog{logger: x.logger}
	}
	x.handler = x.reportUndecodable(pool.handle)
	for _, middleware := range slices.Backward(c.middleware) {
		x.handler = middleware.Wrap(x.handler)
	}
	x.session = newSession(workerIdentity{
		Worker:  hex.EncodeToString(id),
		pool:    pool,
		Partial: len(pool.Jobs) > 1,
		Name:    cmp.Or(options.Name, "worker"),
		Tags:    maps.Clone(options.Tags),
	}, cmp.Or(options.Slots, 1), x.start)
	return &Worker{options: *options, executor: x}, nil
}

// SetSlots changes the maximum number of concurrent attempts, to between 1 and 1,000. After a decrease, running attempts
// finish, and the cluster sends no other until a slot is free. It sends no request, and so does not use the context.
func (w *Worker) SetSlots(ctx context.Context, slots int) error {
	if slots < 1 || slots > slotsMax {
		return fmt.Errorf("%w: a worker needs 1 to %d slots, not %d", ErrInvalid, slotsMax, slots)
	}
	w.executor.session.setSlots(slots)
	return nil
}

// Work processes runs until the context ends, like [Queue.Work]. It can be called only once.
func (w *Worker) Work(ctx context.Context) error {
	if w.started.Swap(true) {
		return fmt.Errorf("%w: Work was already called for this worker", ErrInvalid)
	}
	if ctx.Err() != nil {
		return nil
	}
	x := w.executor
	x.ctx = context.WithoutCancel(ctx)
	if x.errorLog != nil {
		defer x.errorLog.flush()
	}
	defer x.stopHandlers()

	connected, disconnect := context.WithCancel(x.ctx)
	defer disconnect()
	x.connected = connected
	leaving, markLeaving := context.WithCancel(connected)
	defer markLeaving()
	link := &link{client: x.client, session: x.session, logger: x.logger, leaving: leaving}
	ended := make(chan error, 1)
	go func() { ended <- link.run(connected) }()

	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	x.session.leave()
	markLeaving()
	select {
	case err := <-ended:
		return err
	case <-w.options.Abort:
	case <-time.After(cmp.Or(w.options.ShutdownTimeout, 25*time.Second)):
	}
	defer time.AfterFunc(handBackTimeout, disconnect).Stop()
	x.handBackRunning()
	return <-ended
}
