package carillon

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// A stream opens after this many enqueue requests, each within streakGap of the one before.
	streakLength = 3
	streakGap    = 5 * time.Second
	// Further calls and larger ones use plain requests.
	streamCallsMax     = 256
	streamBodyBytesMax = 300_000
	streamIdleTimeout  = 10 * time.Second
	// Silence is counted in ticks, so that a stall of this process does not look like a silent server.
	streamTick             = 250 * time.Millisecond
	pingTicks, silentTicks = 2, 6
)

// errNotStreamed means that the call was not executed, and needs a plain request.
var errNotStreamed = errors.New("the call was not streamed")

// requestStream carries the enqueue requests for one server over a WebSocket while they are frequent. No call waits for
// the socket to open.
type requestStream struct {
	client *Client
	server string

	mu               sync.Mutex
	streak           int
	usedAt, reopenAt time.Time
	// Not nil while a socket is opening or open.
	cancel context.CancelCauseFunc
	// Not nil while it takes calls.
	socket *socket
	lastID int64
	// A call stays here after its caller has given up, so that its timeout still detects a dead socket.
	calls map[int64]streamCall
}

type streamCall struct {
	deadline time.Time
	done     chan streamReply
}

type streamReply struct {
	ID      int64             `json:"id"`
	Status  int               `json:"status"`
	Headers map[string]string `json:"headers"`
	body    []byte
	err     error
}

// wallClock returns a time whose age includes periods in which the machine was suspended.
func wallClock() time.Time { return time.Now().Round(0) }

// countRequest records a successful plain enqueue request.
func (s *requestStream) countRequest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cancel != nil {
		return
	}
	if time.Since(s.usedAt) > streakGap {
		s.streak = 0
	}
	if s.streak, s.usedAt = s.streak+1, wallClock(); s.streak >= streakLength && !time.Now().Before(s.reopenAt) {
		ctx, cancel := context.WithCancelCause(context.Background())
		s.cancel, s.calls = cancel, map[int64]streamCall{}
		go s.run(ctx, cancel)
	}
}

func (s *requestStream) send(ctx context.Context, call request, timeout time.Duration) (*response, error) {
	s.mu.Lock()
	if s.socket == nil || len(s.calls) >= streamCallsMax || len(call.body) > streamBodyBytesMax ||
		time.Since(s.usedAt) > streamIdleTimeout || ctx.Err() != nil {
		s.mu.Unlock()
		return nil, errNotStreamed
	}
	s.lastID++
	socket, id, done := s.socket, s.lastID, make(chan streamReply, 1)
	s.calls[id], s.usedAt = streamCall{time.Now().Add(timeout), done}, wallClock()
	s.mu.Unlock()

	header := fmt.Appendf(nil, `{"id":%d,"operation":"enqueue","name":%s,"key":"%s"}`+"\n", id, mustMarshal(call.queue), call.id)
	// The write may block. If it fails, so does the reader.
	go socket.write(slices.Concat(header, call.body))
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case reply := <-done:
		if reply.err != nil {
			return nil, reply.err
		}
		received := &response{http.Header{}, reply.body}
		for name, value := range reply.Headers {
			received.header.Set(name, value)
		}
		s.client.observe(received.header)
		if reply.Status >= 300 {
			return nil, responseError(redact(s.server), reply.Status, reply.body)
		}
		return received, nil
	}
}

// closeIdle closes the socket, at the latest when its calls have ended.
func (s *requestStream) closeIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.usedAt = (time.Time{}); s.cancel != nil && len(s.calls) == 0 {
		s.cancel(nil)
	}
}

func (s *requestStream) run(ctx context.Context, cancel context.CancelCauseFunc) {
	timer := time.AfterFunc(openTimeout, func() { cancel(errSilence) })
	socket, err := s.client.upgrade(ctx, s.server, "/v1/stream")
	timer.Stop()
	pause := streakGap
	if errors.Is(err, errNoUpgrade) && !errors.Is(err, ErrUnauthorized) {
		pause = fallbackPeriod
	} else if err == nil {
		s.mu.Lock()
		s.socket, pause = socket, 0
		s.mu.Unlock()
		go s.watch(ctx, socket, cancel)
		err = s.readReplies(socket)
	}
	cancel(err)
	if err = unavailable(context.Cause(ctx)); isClosedNormally(err) {
		// The server has answered every call that it started.
		err = errNotStreamed
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, call := range s.calls {
		call.done <- streamReply{err: err}
	}
	s.cancel, s.socket, s.calls, s.streak, s.reopenAt = nil, nil, nil, 0, time.Now().Add(pause)
}

func (s *requestStream) readReplies(socket *socket) error {
	for {
		message, err := socket.read()
		if err != nil {
			return err
		}
		header, body, _ := bytes.Cut(message, []byte("\n"))
		reply := streamReply{body: body}
		if err := json.Unmarshal(header, &reply); err != nil {
			return err
		}
		// The library can mistake the end of the connection for the end of a message.
		if reply.Status < 300 && !json.Valid(body) {
			return io.ErrUnexpectedEOF
		}
		s.mu.Lock()
		if call, found := s.calls[reply.ID]; found {
			delete(s.calls, reply.ID)
			call.done <- reply
		}
		s.mu.Unlock()
	}
}

// watch closes the socket once it is idle, a call has timed out, or its server is silent and there are others to try.
func (s *requestStream) watch(ctx context.Context, socket *socket, cancel context.CancelCauseFunc) {
	for ticks := 0; sleep(ctx, streamTick); {
		s.mu.Lock()
		if ticks++; socket.received.Swap(false) || len(s.calls) == 0 || len(s.client.servers.urls) == 1 {
			ticks = 0
		}
		isOver := ticks >= silentTicks || (len(s.calls) == 0 && time.Since(s.usedAt) > streamIdleTimeout)
		for _, call := range s.calls {
			isOver = isOver || time.Now().After(call.deadline)
		}
		s.mu.Unlock()
		if isOver {
			cancel(errSilence)
		} else if ticks == pingTicks {
			go socket.Ping(ctx)
		}
	}
}
