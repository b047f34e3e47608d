package carillon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	idlePollWait = 10 * time.Second
	// Updates wait for the poll in flight, so it is short while attempts are running.
	busyPollWait = 250 * time.Millisecond
	// How long to wait for quick handlers before the next poll, so that their ends need not wait for it.
	pollLinger = 10 * time.Millisecond
	// Leaves time to try another server before leases expire.
	pollTimeout = 3500 * time.Millisecond
	// How often the log repeats that a worker is still failing.
	warningInterval = time.Minute
	// How many idle workers of a client reconnect at a time.
	reconnectionsMax = 2
	fallbackNote     = "carillon: the worker polls, because it cannot open a WebSocket: " +
		"a proxy does not forward the Upgrade and Connection headers"
)

// link connects a session to the cluster: through a stream, or by polling where a proxy cannot carry one.
// It has one request open at a time.
type link struct {
	client  *Client
	session *session
	logger  *slog.Logger
	// Ends when the worker starts to leave.
	leaving context.Context

	// False for the first stream, and for one that fetches expired tasks again.
	takesTurns bool
	// Why the last stream proved unusable, and when to try again.
	refusal   error
	pollUntil time.Time
	// The last exchange was a successful poll.
	polled bool
	// Polling has worked where a stream did not, and no stream has worked since.
	fellBack bool
	// Consecutive streams that no Carillon server answered, and consecutive failures of any kind.
	silentStreams, failures int
	// When the last warning was logged, and its error code.
	warnedAt time.Time
	warnedOf string
	unserved []string
}

// run returns once the worker has left or is rejected, or when the context ends.
func (l *link) run(ctx context.Context) error {
	for failuresLeaving := 0; !l.session.hasLeft(); {
		err := l.exchange(ctx)
		if err == nil && ctx.Err() == nil {
			continue
		}
		if isRejection(err) {
			return err
		}
		status := l.session.status()
		if ctx.Err() != nil {
			if count := status.running + status.ended; count > 0 {
				return unavailable(fmt.Errorf("the worker shut down before it could report %d attempts", count))
			}
			return nil
		}
		l.warn(ctx, err)
		l.failures++
		switch {
		case status.leaving:
			failuresLeaving++
			// An idle worker tries each server once. The results of a deleted job cannot be reported at all.
			triedAll := status.ended == 0 && failuresLeaving >= len(l.client.servers.urls)
			if status.running == 0 && (triedAll || isMissingJob(err)) {
				return nil
			}
			sleep(ctx, l.client.backoff(failuresLeaving, time.Second))
		case status.running+status.ended > 0:
			if l.failures > 1 {
				sleep(l.leaving, l.client.backoff(l.failures, time.Second))
			}
		default:
			sleep(l.leaving, idleBackoff(l.failures, err))
		}
	}
	return nil
}

// idleBackoff uses full jitter, so that the workers of a failed server do not return together.
func idleBackoff(failures int, err error) time.Duration {
	var delayed delayedError
	errors.As(err, &delayed)
	return delayed.delay + rand.N(min(250*time.Millisecond<<min(failures, 10), 5*time.Second))
}

// isRejection reports whether retrying is pointless. While servers restart, their proxy can respond with any status.
func isRejection(err error) bool {
	if isFromProxy(err) {
		return false
	}
	return errors.Is(err, ErrInvalid) || errors.Is(err, ErrUnauthorized) || errors.Is(err, ErrForbidden)
}

func isMissingJob(err error) bool {
	var problem *Error
	return errors.As(err, &problem) && problem.Code == "not-found"
}

// exchange runs one stream or one poll.
func (l *link) exchange(ctx context.Context) error {
	if time.Now().Before(l.pollUntil) {
		err := l.poll(ctx)
		if l.polled = err == nil; err != nil && !l.fellBack {
			// The stream was not the problem: the job is missing, or the server is down.
			l.pollUntil = time.Time{}
		}
		return err
	}
	err := l.stream(ctx)
	if errors.Is(err, errNoUpgrade) {
		// If a server has rejected the worker, the poll gets the same error.
		l.refusal, l.pollUntil, l.polled, l.silentStreams = err, time.Now().Add(fallbackPeriod), false, 0
		return nil
	}
	return err
}

func (l *link) stream(ctx context.Context) error {
	endTurn := l.awaitTurn()
	defer endTurn()
	server, timeout := l.client.servers.current(), openTimeout
	if l.fellBack {
		timeout = reopenTimeout
	}
	// Some proxies and transports drop an upgrade. That differs from an outage only in that plain requests work.
	isReachable := l.fellBack || (l.silentStreams >= 2 && l.client.responds(l.leaving, server))
	l.silentStreams++
	opened := &stream{client: l.client, session: l.session, server: server, onAnswer: func(answer workerAnswer, inTime bool) {
		endTurn()
		l.takesTurns = inTime
		l.silentStreams, l.fellBack = 0, false
		l.succeeded(ctx, answer)
	}}
	err := opened.run(ctx, timeout)
	switch {
	case err == nil || ctx.Err() != nil || errors.Is(err, errNoUpgrade):
		return err
	case isFromServer(err):
		l.silentStreams = 0
	case l.silentStreams > 0 && isReachable:
		return fmt.Errorf("%w: %v", errNoUpgrade, err)
	}
	l.client.servers.failed(server, err)
	return err
}

// awaitTurn holds an idle worker back while too many others are reconnecting.
func (l *link) awaitTurn() (endTurn func()) {
	if l.takesTurns && l.session.isIdle() {
		select {
		case l.client.reconnections <- struct{}{}:
			return sync.OnceFunc(func() { <-l.client.reconnections })
		case <-l.leaving.Done():
		}
	}
	l.takesTurns = true
	return func() {}
}

func (l *link) poll(ctx context.Context) error {
	if status := l.session.status(); status.running > 0 && status.ended == 0 {
		linger := pollLinger
		if status.running >= status.slots {
			linger = busyPollWait
		}
		select {
		case <-l.session.wake:
		case <-time.After(linger):
		}
	}
	call := l.session.firstCall()
	seq, wait := call.Seq, idlePollWait
	switch {
	case len(l.session.wake) > 0 || !l.polled || (call.Leaving && len(call.Runs) == 0):
		wait = 0
	case len(call.Runs) > 0:
		wait = busyPollWait
	default:
		// Do not hold up a shutdown or a change of slots.
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(l.leaving)
		defer cancel()
		l.session.onSlotsChange(cancel)
	}
	call.Seq, call.Wait = 0, formatDuration(wait)
	poll := request{method: http.MethodPost, path: "/v1/work", body: mustMarshal(call)}
	reply, err := l.client.send(ctx, poll, wait+pollTimeout)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		var problem *Error
		if errors.As(err, &problem) && problem.Is(ErrTooLarge) && l.session.isolateResult(problem.Detail) {
			return nil
		}
		return err
	}
	var answer workerAnswer
	if err := reply.decode(&answer); err != nil {
		return err
	}
	if !l.fellBack {
		l.fellBack = true
		l.logger.WarnContext(ctx, fallbackNote, "cause", l.refusal)
	}
	answer.Seq = seq
	l.succeeded(ctx, answer)
	l.session.apply(answer)
	return nil
}

func (l *link) warn(ctx context.Context, err error) {
	// A new kind of failure, such as a missing job after a restart, must not be hidden by an earlier one.
	kind := "network"
	if problem := (*Error)(nil); errors.As(err, &problem) {
		kind = problem.Code
	}
	if kind != l.warnedOf || time.Since(l.warnedAt) >= warningInterval {
		l.warnedOf, l.warnedAt = kind, time.Now()
		l.logger.WarnContext(ctx, "carillon: the worker's request failed, retrying", "error", err)
	}
}

func (l *link) succeeded(ctx context.Context, answer workerAnswer) {
	if len(answer.Start) == 0 {
		for _, reason := range answer.Unserved {
			if !slices.Contains(l.unserved, reason) {
				l.logger.WarnContext(ctx, "carillon: the worker serves only its other queues: "+reason)
			}
		}
		l.unserved = answer.Unserved
	}
	if l.failures > 0 {
		l.logger.InfoContext(ctx, "carillon: the worker has reconnected")
	}
	l.failures, l.warnedAt = 0, time.Time{}
}
