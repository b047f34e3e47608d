package carillon

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"time"
)

const (
	// Heartbeats also carry buffered output and progress.
	heartbeatInterval = 500 * time.Millisecond
	// Servers write a line at least every two seconds.
	silenceTimeout = 5 * time.Second
	// For the first line of a stream where streams have not worked so far, so that trying does not cost any lease.
	retryStreamTimeout = 2 * time.Second
	lineBytesMax       = 16 << 20
)

var (
	errSilentStream = errors.New("the stream has no first line")
	errSilence      = errors.New("the server has stopped responding")
)

// stream exchanges lines with one server, in both directions at once. It returns nil if the next stream can be opened
// immediately.
func (l *link) stream(parent context.Context) (err error) {
	server := l.client.servers.current()
	ctx, cancel := context.WithCancelCause(parent)
	timeout := silenceTimeout
	if l.fellBack {
		timeout = retryStreamTimeout
	}
	watchdog := time.AfterFunc(timeout, func() { cancel(errSilence) })
	body, lines := io.Pipe()
	// The HTTP client does not return while it is reading the request body.
	context.AfterFunc(ctx, func() { lines.Close() })
	first := l.session.firstCall()
	written := make(chan struct{})
	go func() {
		defer close(written)
		l.writeLines(ctx, lines, first)
	}()
	hasLine := false
	defer func() {
		if errors.Is(err, ErrUnavailable) && errors.Is(context.Cause(ctx), errSilence) {
			if err = unavailable(errSilence); !hasLine {
				err = unavailable(errSilentStream)
			}
		}
		if errors.Is(err, ErrUnavailable) && parent.Err() == nil {
			l.client.servers.skip(server)
		}
		watchdog.Stop()
		cancel(nil)
		<-written
	}()

	request, err := l.client.newRequest(ctx, http.MethodPost, server+"/v1/work/stream", body)
	if err != nil {
		return err
	}
	request.ContentLength = -1
	request.Header.Set("Content-Type", "application/x-ndjson")
	response, err := l.client.open(server, request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	// Closing the body may wait for the request to end.
	defer lines.Close()
	scanner := bufio.NewScanner(response.Body)
	scanner.Buffer(nil, lineBytesMax)
	for scanner.Scan() {
		if len(scanner.Bytes()) == 0 {
			continue
		}
		var answer workerAnswer
		if err := json.Unmarshal(scanner.Bytes(), &answer); err != nil {
			return unavailable(fmt.Errorf("reading the stream: %w", errors.Join(scanner.Err(), err)))
		}
		if answer.Problem != nil {
			return answer.Problem
		}
		watchdog.Reset(silenceTimeout)
		hasLine, l.fellBack = true, false
		inTime := l.session.apply(answer)
		l.succeeded(ctx)
		// The next stream gets the tasks that came too late again.
		if !inTime || l.session.hasLeft() {
			return nil
		}
	}
	if err := scanner.Err(); err != nil {
		return unavailable(fmt.Errorf("reading the stream: %w", err))
	}
	if !hasLine {
		return unavailable(errSilentStream)
	}
	return nil
}

// writeLines sends the first call, and then updates and heartbeats until the stream ends.
func (l *link) writeLines(ctx context.Context, lines io.Writer, call workerCall) {
	heartbeat := time.NewTicker(heartbeatInterval)
	defer heartbeat.Stop()
	for {
		if _, err := lines.Write(append(mustMarshal(call), '\n')); err != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-heartbeat.C:
		case <-l.session.wake:
			// Let handlers that are about to return join this line.
			runtime.Gosched()
		}
		call = l.session.nextCall()
	}
}
