package carillon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"
)

const (
	// Heartbeats also carry buffered output and progress.
	heartbeatInterval     = 500 * time.Millisecond
	idleHeartbeatInterval = 5 * time.Second
	// How long a server may stay silent after it was sent a line.
	answerTimeout = 3500 * time.Millisecond
	// For the handshake and the first answer.
	openTimeout = 5 * time.Second
	// The same where streams have not worked so far, so that trying does not cost any lease.
	reopenTimeout = 2 * time.Second
	// For the first answer to a worker without attempts, because servers admit those at a bounded rate.
	admissionTimeout = 30 * time.Second
	// A worker that gets more tasks in a second moves to the leader.
	busyTasks = 20
)

var errSilence = errors.New("the server has stopped responding")

// stream exchanges a worker's lines with one server, over one WebSocket.
type stream struct {
	client  *Client
	session *session
	server  string
	// Called after each answer.
	onAnswer func(answer workerAnswer, inTime bool)

	socket *socket
	// Tells the writer that an answer has arrived, which may change when the next line is due.
	answered chan struct{}
	// Closed to make the writer end the stream cleanly.
	moving   chan struct{}
	watchdog watchdog
	// The number of tasks since countedAt.
	tasks     int
	countedAt time.Time
}

// run returns nil if the next stream can be opened immediately.
func (s *stream) run(parent context.Context, timeout time.Duration) (err error) {
	ctx, cancel := context.WithCancelCause(parent)
	s.answered, s.moving = make(chan struct{}, 1), make(chan struct{})
	s.watchdog.start(timeout, func() { cancel(errSilence) })
	var writer sync.WaitGroup
	defer func() {
		if errors.Is(err, ErrUnavailable) && errors.Is(context.Cause(ctx), errSilence) {
			err = unavailable(errSilence)
		}
		cancel(nil)
		writer.Wait()
		s.watchdog.clear()
	}()
	if s.socket, err = s.client.upgrade(ctx, s.server, "/v1/work/stream"); err != nil {
		return err
	}
	first := s.session.firstCall()
	if len(first.Runs) == 0 && !first.Leaving {
		s.watchdog.clear()
		s.watchdog.expect(admissionTimeout)
	}
	writer.Go(func() { s.writeLines(ctx, first) })
	return s.readAnswers(first.Place)
}

func (s *stream) readAnswers(place string) error {
	for hasAnswer, isMoving := false, false; ; hasAnswer = true {
		var answer workerAnswer
		line, err := s.socket.read()
		if err == nil {
			err = json.Unmarshal(line, &answer)
		}
		switch {
		case isClosedNormally(err) && hasAnswer:
			return nil
		case err != nil:
			return unavailable(fmt.Errorf("reading the stream: %w", err))
		case answer.Problem != nil:
			return answer.Problem
		}
		if !isMoving {
			s.watchdog.clear()
		}
		inTime := s.session.apply(answer)
		s.onAnswer(answer, inTime)
		// The next stream gets the tasks that came too late again.
		if !inTime || s.session.hasLeft() {
			return nil
		}
		if answer.Place != place {
			place = answer.Place
			s.session.signal()
		}
		if !isMoving && s.shouldMove(len(answer.Start)) {
			isMoving = true
			s.watchdog.expect(answerTimeout)
			close(s.moving)
		}
		select {
		case s.answered <- struct{}{}:
		default:
		}
	}
}

// shouldMove counts tasks, and reports whether the worker is busy and another server is the leader.
func (s *stream) shouldMove(tasks int) bool {
	if time.Since(s.countedAt) >= time.Second {
		s.tasks, s.countedAt = 0, time.Now()
	}
	if s.tasks += tasks; s.tasks <= busyTasks {
		return false
	}
	s.client.searchLeader()
	return s.client.servers.hasOtherLeader(s.server)
}

// writeLines sends the first call, and then updates and heartbeats until the stream ends.
func (s *stream) writeLines(ctx context.Context, call workerCall) {
	heartbeat := time.NewTimer(idleHeartbeatInterval)
	defer heartbeat.Stop()
	for admitted := false; s.socket.write(mustMarshal(call)) == nil; call = s.session.nextCall() {
		sentAt, failure := time.Now(), s.client.servers.nextFailure(s.server)
		for due, suspect := false, false; !due; {
			switch {
			case !s.session.isIdle() || (admitted && suspect):
				heartbeat.Reset(heartbeatInterval - time.Since(sentAt))
			case admitted:
				heartbeat.Reset(idleHeartbeatInterval - time.Since(sentAt))
			default:
				heartbeat.Stop()
			}
			select {
			case <-ctx.Done():
				return
			case <-s.moving:
				s.socket.write(nil)
				return
			case <-s.answered:
				admitted = true
			case <-failure:
				failure, suspect = nil, true
			case <-heartbeat.C:
				due = true
			case <-s.session.wake:
				// Let handlers that are about to return join this line.
				runtime.Gosched()
				due = true
			}
		}
		s.watchdog.expect(answerTimeout)
	}
}

// watchdog calls a function if an expected answer does not arrive.
type watchdog struct {
	mu    sync.Mutex
	timer *time.Timer
	// Zero while no answer is expected.
	deadline time.Time
}

func (w *watchdog) start(timeout time.Duration, onSilence func()) {
	w.timer, w.deadline = time.AfterFunc(timeout, onSilence), time.Now().Add(timeout)
}

// expect never postpones the deadline.
func (w *watchdog) expect(timeout time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if deadline := time.Now().Add(timeout); w.deadline.IsZero() || deadline.Before(w.deadline) {
		w.deadline = deadline
		w.timer.Reset(timeout)
	}
}

func (w *watchdog) clear() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deadline = time.Time{}
	w.timer.Stop()
}
