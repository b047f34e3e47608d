package carillon

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

func TestAWorkerLogsTenUnexpectedErrorsAMinuteAndCountsTheOthers(t *testing.T) {
	for name, c := range map[string]struct {
		err               error
		disabled          bool
		logged, summaries int
	}{
		"error":     {err: io.EOF, logged: 10, summaries: 1},
		"disabled":  {err: io.EOF, disabled: true},
		"permanent": {err: Permanent(io.EOF)},
		"snooze":    {err: Snooze(time.Second)},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, "a", func(t *testing.T, n *network) {
				handler := func(context.Context, *Task[any]) (any, error) { return nil, c.err }
				p := streamingWorker(n, handler, &WorkOptions{Slots: 60, DisableErrorLog: c.disabled})

				p.answer(tasks(make([]any, 60)...))
				p.ends(60)
				time.Sleep(time.Minute)

				equal(t, strings.Count(n.logged(), "the handler failed"), c.logged)
				equal(t, strings.Count(n.logged(), "count=50"), c.summaries)
			})
		})
	}
}
