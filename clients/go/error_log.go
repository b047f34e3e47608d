package carillon

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	loggedErrorsPerMinute = 10
	loggedCharactersMax   = 10_000
)

// errorLog logs the errors of a worker's handlers, at a limited rate. The output of each run has its own in any case.
type errorLog struct {
	logger *slog.Logger

	mu    sync.Mutex
	count int
	timer *time.Timer
}

func (l *errorLog) add(ctx context.Context, task assignment, text string) {
	l.mu.Lock()
	if l.count++; l.count == 1 {
		l.timer = time.AfterFunc(time.Minute, l.flush)
	}
	omitted := l.count > loggedErrorsPerMinute
	l.mu.Unlock()
	if !omitted {
		text = truncate(text, loggedCharactersMax)
		l.logger.WarnContext(ctx, "carillon: the handler failed", "run", task.Run, "attempt", task.Attempt, "error", text)
	}
}

// flush ends the current minute, and reports how many errors were omitted in it.
func (l *errorLog) flush() {
	l.mu.Lock()
	if l.timer != nil {
		l.timer.Stop()
	}
	omitted := l.count - loggedErrorsPerMinute
	l.count = 0
	l.mu.Unlock()
	if omitted > 0 {
		l.logger.Warn("carillon: further attempts failed; see the output of their runs", "count", omitted)
	}
}
