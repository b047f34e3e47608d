package carillon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAStopJustBeforeTheDeadlineIsATimeout(t *testing.T) {
	for name, row := range map[string]struct {
		timeout, stop time.Duration
		cause         error
	}{
		"the server's timer is ahead":  {2 * time.Second, 1950 * time.Millisecond, context.DeadlineExceeded},
		"a short attempt is cancelled": {time.Second, 500 * time.Millisecond, ErrStopped},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, "a", func(t *testing.T, n *network) {
				handler, causes := untilCancelled()
				p := streamingWorker(n, handler, nil)
				p.answer(object{"start": []object{{"job": "q", "execution": "e", "timeout_ms": row.timeout.Milliseconds()}}})
				synctest.Wait()
				time.Sleep(row.stop)

				p.answer(object{"stop": []string{"e"}})
				p.ends(1)

				equal(t, <-causes, row.cause)
			})
		})
	}
}
