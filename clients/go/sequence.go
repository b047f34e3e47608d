package carillon

import (
	"crypto/rand"
	"fmt"
	"sync"
	"time"
)

const (
	sequencesMax = 1000
	// A pause may have been a snapshot of the machine, whose clones must not continue the same sequence.
	sequencePauseMax = 10 * time.Second
)

// sequences provides the idempotency keys of enqueue requests. A server stores only the last response of each
// sequence, so a sequence has one request in flight, and continues only after a success.
type sequences struct {
	mu      sync.Mutex
	byQueue map[string]sequence
}

type sequence struct {
	producer    string
	number      int64
	succeededAt time.Time
}

func (s sequence) key() string { return fmt.Sprintf("carillon-seq:%s:%d", s.producer, s.number) }

func (s *sequences) take(queue string) sequence {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.byQueue[queue]
	delete(s.byQueue, queue)
	if time.Since(next.succeededAt).Abs() > sequencePauseMax {
		var id [16]byte
		rand.Read(id[:])
		next = sequence{producer: fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])}
	}
	next.number++
	return next
}

// putBack lets the queue's next request continue a sequence. At the limit, all other queues start new ones.
func (s *sequences) putBack(queue string, succeeded sequence) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byQueue == nil || len(s.byQueue) >= sequencesMax {
		s.byQueue = map[string]sequence{}
	}
	succeeded.succeededAt = wallClock()
	s.byQueue[queue] = succeeded
}
