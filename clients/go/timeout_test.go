package carillon

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheReasonOfAStopIsTheCauseOfTheHandlersContext(t *testing.T) {
	for name, row := range map[string]struct {
		timeout, stop time.Duration
		reason        string
		cause         error
	}{
		"the server's timer is ahead": {2 * time.Second, 1950 * time.Millisecond, "timeout", context.DeadlineExceeded},
		"a blackout starts":           {0, time.Second, "timeout", context.DeadlineExceeded},
		"a cancellation just in time": {2 * time.Second, 1950 * time.Millisecond, "cancelled", ErrStopped},
		"the attempt is lost":         {time.Minute, time.Second, "lease-expired", ErrLeaseExpired},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, "a", func(t *testing.T, n *network) {
				handler, causes := untilCancelled()
				p := streamingWorker(n, handler, nil)
				p.answer(object{"start": []object{{"job": "q", "execution": "e", "timeout_ms": row.timeout.Milliseconds()}}})
				synctest.Wait()
				time.Sleep(row.stop)

				p.answer(object{"stop": []string{"e"}, "stop_reasons": object{"e": row.reason}})
				p.ends(1)

				equal(t, <-causes, row.cause)
			})
		})
	}
}
