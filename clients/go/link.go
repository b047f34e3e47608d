package carillon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"
)

const (
	// How long a worker polls before it tries the stream again.
	pollingPeriod = 5 * time.Minute
	idlePollWait  = 10 * time.Second
	// Updates wait for the poll in flight, so it is short while attempts are running.
	busyPollWait = 250 * time.Millisecond
	// How long to wait for quick handlers before the next poll, so that their ends need not wait for it.
	pollLinger = 10 * time.Millisecond
	// Leaves time to try another server before leases expire.
	pollTimeout = 3500 * time.Millisecond
	// How often the log repeats that a worker is still failing.
	warningInterval = time.Minute
)

// link connects a session to the cluster: through a stream, or by polling where a proxy or an older server cannot
// carry one. It has one request open at a time.
type link struct {
	client  *Client
	session *session
	logger  *slog.Logger
	// Ends when the worker starts to leave.
	leaving context.Context

	// A worker starts with a poll, whose answer says whether the cluster supports streams.
	streaming bool
	// After a stream has proved unusable, when to try again.
	pollUntil time.Time
	// The last exchange was a successful poll.
	polled bool
	// Polling has worked where a stream did not, and no stream has worked since.
	fellBack bool
	// Consecutive streams without a first line, and consecutive failures of any kind.
	silentStreams, failures int
	// When the last warning was logged, and its error code.
	warnedAt time.Time
	warnedOf string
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
			sleep(l.leaving, l.client.backoff(l.failures, time.Second))
		default:
			sleep(l.leaving, l.client.backoff(l.failures, 3*time.Second))
		}
	}
	return nil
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
	if !l.streaming {
		err := l.poll(ctx)
		if l.polled = err == nil; err != nil && !l.fellBack {
			// The stream was not the problem: the job is missing, or the server is down.
			l.pollUntil = time.Time{}
		}
		return err
	}
	err := l.stream(ctx)
	if errors.Is(err, errSilentStream) {
		l.silentStreams++
	} else {
		l.silentStreams = 0
	}
	// An unknown route and a missing job both respond with 404. The first poll tells them apart.
	if isUnsupported(err) || l.silentStreams >= 2 || (l.silentStreams > 0 && l.fellBack) {
		l.streaming, l.polled = false, false
		l.pollUntil, l.silentStreams = time.Now().Add(pollingPeriod), 0
		return nil
	}
	return err
}

func isUnsupported(err error) bool {
	var problem *Error
	if !errors.As(err, &problem) {
		return false
	}
	switch problem.Status {
	case http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusLengthRequired, http.StatusNotImplemented:
		return true
	}
	// A proxy's own rejection of the stream must not end the worker.
	return problem.Code == "" && problem.Status < 500
}

func (l *link) poll(ctx context.Context) error {
	if status := l.session.status(); status.running > 0 && status.ended == 0 {
		linger := pollLinger
		if status.running >= l.session.identity.Slots {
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
		// Do not hold up a shutdown.
		ctx = l.leaving
	}
	call.Seq, call.Wait = 0, formatDuration(wait)
	poll := request{method: http.MethodPost, path: "/v1/work", body: mustMarshal(call)}
	reply, err := l.client.send(ctx, poll, wait+pollTimeout)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	var answer workerAnswer
	if err := reply.decode(&answer); err != nil {
		return err
	}
	mustPoll := time.Now().Before(l.pollUntil)
	if mustPoll && !l.fellBack {
		l.fellBack = true
		l.logger.InfoContext(ctx, "carillon: the worker polls, because its stream does not reach the server")
	}
	answer.Seq, l.streaming = seq, answer.Stream && !mustPoll
	l.succeeded(ctx)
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

func (l *link) succeeded(ctx context.Context) {
	if l.failures > 0 {
		l.logger.InfoContext(ctx, "carillon: the worker has reconnected")
	}
	l.failures, l.warnedAt = 0, time.Time{}
}
