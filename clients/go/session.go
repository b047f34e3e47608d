package carillon

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

const (
	// Servers limit a call to 700,000 bytes and 100,000 JSON values. This leaves room for the list of attempts.
	callWeightMax = 500_000
	valueWeight   = 6
	// How many attempts to remember, so that a repeated response cannot start one twice.
	startedMax = 10_000
	// A smaller result is not what exceeds a proxy's body limit.
	omittedBytesMin = 1_000
	// How far the server's timer for an attempt is assumed to be ahead of the worker's, at most.
	timerLeadMax = time.Second
)

// session is a worker's state, without any I/O: it builds calls and applies answers. An attempt is started at most
// once, and its end is reported until a server lists it as done.
type session struct {
	identity workerIdentity
	// start runs an attempt's handler in the background. It is called with mu held.
	start func(assignment, *execution)
	// wake signals that there is something to send without waiting for the next heartbeat.
	wake chan struct{}

	mu         sync.Mutex
	executions map[string]*execution
	// The attempts that have something to send, in the order in which they got it.
	updated      []*execution
	started      map[string]bool
	startedOrder []string
	// The place in the last answer, and the last one that was sent.
	place, sentPlace string
	// The number of slots, and the last one that was sent.
	slots, sentSlots int
	// Cancels the last idle poll, or is nil.
	cancelPoll   context.CancelFunc
	seq          int64
	acknowledged int64
	// When the calls from the acknowledged one on were sent. The last entry belongs to seq.
	sentAt  []time.Time
	leaving bool
	// The first call that announced leaving; 0 before that.
	leavingSeq            int64
	renewedAt, validUntil time.Time
	// Fires at leaseCheckAt, or is nil.
	leaseTimer   *time.Timer
	leaseCheckAt time.Time
	// A poll with several ends was too large, so they are sent one by one to find the cause.
	isolating bool
}

// execution is the state of one attempt. The session's mutex guards it.
type execution struct {
	id     string
	cancel context.CancelCauseFunc
	// Zero if the attempt has no time limit.
	deadline time.Time
	// Closed when the handler has returned.
	returned    chan struct{}
	checkpoints *checkpoints
	// The attempt is being handed back, whatever its handler returns.
	interrupted bool
	// The kinds of warning in its output.
	warned []string
	// The attempt must stop when its lease expires.
	leased       bool
	lease        time.Duration
	output       outputBuffer
	progress     *Progress
	progressSent bool
	// Nil while the attempt is running.
	end *ending
	// The last call that included the end.
	endSeq int64
	// It is in session.updated.
	updated bool
}

func newSession(identity workerIdentity, slots int, start func(assignment, *execution)) *session {
	return &session{
		identity:   identity,
		slots:      slots,
		sentSlots:  slots,
		start:      start,
		wake:       make(chan struct{}, 1),
		executions: map[string]*execution{},
		started:    map[string]bool{},
	}
}

func (s *session) signal() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *session) markUpdated(e *execution) {
	if !e.updated {
		e.updated = true
		s.updated = append(s.updated, e)
	}
}

// update changes a running attempt. After the attempt has ended, it does nothing.
func (s *session) update(e *execution, change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e.end != nil {
		return
	}
	change()
	s.markUpdated(e)
	if e.end != nil {
		s.signal()
	}
}

// firstCall returns a complete call, which starts a stream or is a poll. It repeats everything unacknowledged.
func (s *session) firstCall() workerCall {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sentAt = nil
	for _, e := range s.executions {
		e.output.acknowledge(s.acknowledged)
		e.output.rewind()
		e.progressSent = false
		s.markUpdated(e)
	}
	call, reported := s.takeUpdates()
	call.workerIdentity, call.Slots, call.Place, s.sentPlace = &s.identity, s.slots, s.place, s.place
	for id, e := range s.executions {
		if !reported[e] {
			call.Runs = append(call.Runs, mustMarshal(report{Execution: id}))
		}
	}
	return call
}

// nextCall returns a later line of a stream, which has only the changes.
func (s *session) nextCall() workerCall {
	s.mu.Lock()
	defer s.mu.Unlock()
	call, _ := s.takeUpdates()
	if s.place != s.sentPlace {
		call.Place, s.sentPlace = s.place, s.place
	}
	return call
}

// takeUpdates builds a call from as many updates as fit. An end is included only after all output of its attempt.
func (s *session) takeUpdates() (workerCall, map[*execution]bool) {
	select {
	case <-s.wake:
	default:
	}
	s.seq++
	s.sentAt = append(s.sentAt, time.Now())
	if s.leaving && s.leavingSeq == 0 {
		s.leavingSeq = s.seq
	}
	call := workerCall{Seq: s.seq, Runs: []json.RawMessage{}, Leaving: s.leaving}
	if s.slots != s.sentSlots {
		call.Slots, s.sentSlots = s.slots, s.slots
	}
	reported := map[*execution]bool{}
	var unfinished []*execution
	hasEnd := false
	for weight := 0; len(s.updated) > 0 && !(s.isolating && hasEnd); s.updated = s.updated[1:] {
		e := s.updated[0]
		if s.executions[e.id] != e {
			continue
		}
		e.output.acknowledge(s.acknowledged)
		chunk, more := e.output.next(e.end != nil)
		update := report{Execution: e.id, Output: string(chunk)}
		if !e.progressSent {
			update.Progress = e.progress
		}
		if e.end != nil && !more {
			update.Ended, update.ending = true, e.end
		}
		encoded := mustMarshal(update)
		if weight += weightOf(encoded); weight > callWeightMax && len(call.Runs) > 0 {
			break
		}
		call.Runs, reported[e] = append(call.Runs, encoded), true
		e.output.markSent(s.seq, len(chunk))
		e.progressSent, e.updated = true, more
		if update.Ended {
			e.endSeq, hasEnd = s.seq, true
		}
		if more {
			unfinished = append(unfinished, e)
		}
	}
	if s.updated = append(s.updated, unfinished...); len(s.updated) > 0 {
		s.signal()
	}
	s.isolating = s.isolating && s.hasUnsentEnd()
	return call, reported
}

func (s *session) hasUnsentEnd() bool {
	return slices.ContainsFunc(s.updated, func(e *execution) bool { return e.end != nil })
}

// isolateResult handles a poll that was refused as too large. It reports whether the next one will be smaller.
func (s *session) isolateResult(why string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	var ended []*execution
	for _, e := range s.executions {
		if e.endSeq == s.seq {
			ended = append(ended, e)
		}
	}
	switch {
	case len(ended) > 1:
		s.isolating = true
	case len(ended) == 1 && len(ended[0].end.Result) >= omittedBytesMin:
		ended[0].end.Result, ended[0].end.ResultOmitted, ended[0].end.Omission = nil, true, why
		ended[0].output.write([]byte(attempt.OmissionNote(why)))
	default:
		return false
	}
	return true
}

// weightOf returns the share of a call that a report takes: its size, or more if it has many small values.
func weightOf(encoded []byte) int {
	values := 1
	for _, separator := range []string{",", "[", "{"} {
		values += bytes.Count(encoded, []byte(separator))
	}
	return max(len(encoded), valueWeight*values)
}

// mustMarshal encodes a protocol message, all of whose parts are known to be valid.
func mustMarshal(message any) []byte {
	encoded, err := attempt.Marshal(message)
	if err != nil {
		panic(err)
	}
	return encoded
}

// apply handles an answer. It reports false if the answer had tasks but came too late to start them.
func (s *session) apply(answer workerAnswer) (inTime bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.place = answer.Place
	var validUntil time.Time
	if index := int64(len(s.sentAt)) - 1 - (s.seq - answer.Seq); index >= 0 && answer.Seq <= s.seq {
		s.acknowledged, s.sentAt = answer.Seq, s.sentAt[index:]
		validUntil = s.sentAt[0].Add(time.Duration(answer.ValidMs) * time.Millisecond)
		if answer.ValidMs > 0 {
			s.renewedAt, s.validUntil = s.sentAt[0], latest(s.validUntil, validUntil)
		}
	}
	for _, id := range answer.Done {
		delete(s.executions, id)
	}
	for _, id := range answer.Stop {
		if e := s.executions[id]; e != nil && e.end == nil {
			e.stop(answer.StopReasons[id])
		}
	}
	for _, task := range answer.Start {
		switch {
		case s.started[task.Execution] || s.executions[task.Execution] != nil:
		case s.leaving:
			e := s.add(task)
			e.end = handBack("unstarted")
			s.markUpdated(e)
			s.signal()
		case time.Now().Before(validUntil):
			e := s.add(task)
			s.start(task, e)
			s.watchLease(e)
		default:
			return false
		}
	}
	return true
}

func (s *session) setSlots(slots int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slots = slots
	s.signal()
	if s.cancelPoll != nil {
		s.cancelPoll()
	}
}

// onSlotsChange cancels an idle poll once its number of slots is out of date.
func (s *session) onSlotsChange(cancel context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cancelPoll = cancel; s.slots != s.sentSlots {
		cancel()
	}
}

func (s *session) add(task assignment) *execution {
	s.started[task.Execution] = true
	if s.startedOrder = append(s.startedOrder, task.Execution); len(s.startedOrder) > startedMax {
		delete(s.started, s.startedOrder[0])
		s.startedOrder = s.startedOrder[1:]
	}
	e := &execution{id: task.Execution, leased: task.Again, lease: task.lease()}
	if task.TimeoutMs > 0 {
		e.deadline = time.Now().Add(time.Duration(task.TimeoutMs) * time.Millisecond)
	}
	s.executions[e.id] = e
	return e
}

// stop ends the handler's context for a reason from a server.
func (e *execution) stop(reason string) {
	switch reason {
	case "timeout":
		// The server's timer starts before the worker's. Only the deadline makes ctx.Err return DeadlineExceeded too.
		if e.deadline.IsZero() || time.Until(e.deadline) > timerLeadMax {
			e.cancel(context.DeadlineExceeded)
		}
	case "lease-expired":
		e.cancel(ErrLeaseExpired)
	default:
		e.cancel(ErrStopped)
	}
}

// watchLease stops an attempt whose lease has expired, or else makes sure that it is checked again in time.
func (s *session) watchLease(e *execution) {
	if !e.leased || e.end != nil {
		return
	}
	expiry := latest(s.validUntil, s.renewedAt.Add(e.lease))
	if !time.Now().Before(expiry) {
		e.leased = false
		e.cancel(ErrLeaseExpired)
		return
	}
	if s.leaseTimer != nil {
		if !expiry.Before(s.leaseCheckAt) {
			return
		}
		s.leaseTimer.Stop()
	}
	s.leaseTimer, s.leaseCheckAt = time.AfterFunc(time.Until(expiry), s.checkLeases), expiry
}

func (s *session) checkLeases() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaseTimer = nil
	for _, e := range s.executions {
		s.watchLease(e)
	}
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }

// leave stops the worker from starting attempts.
func (s *session) leave() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaving = true
	s.signal()
}

// interrupt cancels the running attempts that can save checkpoints, and returns them. They keep their runs until
// handBackRunning is called.
func (s *session) interrupt() (interrupted []*execution) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.executions {
		if e.end == nil {
			e.interrupted, interrupted = true, append(interrupted, e)
			e.cancel(ErrShutdown)
		}
	}
	return interrupted
}

// handBackRunning cancels the running attempts and returns them to the cluster.
func (s *session) handBackRunning() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.executions {
		if e.end == nil {
			e.end = handBack("shutdown")
			e.cancel(ErrShutdown)
			e.checkpoints.close()
			s.markUpdated(e)
		}
	}
	if s.leaseTimer != nil {
		s.leaseTimer.Stop()
	}
	s.signal()
}

type sessionStatus struct {
	// The attempts whose handlers are running, and those whose ends no server has acknowledged.
	running, ended int
	slots          int
	leaving        bool
}

func (s *session) status() sessionStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	status := sessionStatus{slots: s.slots, leaving: s.leaving}
	for _, e := range s.executions {
		if e.end == nil {
			status.running++
		} else {
			status.ended++
		}
	}
	return status
}

func (s *session) isIdle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.executions) == 0
}

// hasLeft reports whether a server knows that the worker is leaving, and no attempts remain.
func (s *session) hasLeft() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leavingSeq > 0 && s.acknowledged >= s.leavingSeq && len(s.executions) == 0
}
