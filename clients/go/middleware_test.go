package carillon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"testing"
)

// tagging appends its name to a header, to a handler's payload and to its result.
func tagging(name string) Middleware {
	return Middleware{
		Enqueue: func(ctx context.Context, requests []*EnqueueRequest, next EnqueueFunc) ([]string, error) {
			for _, request := range requests {
				request.Headers["path"] += name
				request.Apply(Retries(0))
			}
			return next(ctx, requests)
		},
		Handle: func(ctx context.Context, task *Task[json.RawMessage], next RawHandler) (any, error) {
			task.Payload = append(task.Payload, name...)
			result, err := next(ctx, task)
			return fmt.Sprint(result, " ", name), err
		},
	}
}

func TestEnqueueMiddlewareChangesEveryRunButNotTheCallersHeaders(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.client.middleware = []Middleware{tagging("1"), {}, tagging("2")}
		shared := map[string]string{"path": "0"}
		items := []Item[int]{{7, []Option{Headers(shared), Retries(5)}}, {Payload: 8}}
		first := `{"runs":[{"payload":7,"retries":0,"headers":{"path":"012"}}`

		enqueue(t.Context(), n, 7, items[0].Options...)
		background(func() ([]string, error) { return NewQueue[int, any](n.client, "q").EnqueueMany(t.Context(), items) })

		equal(t, n.expect(enqueueRoute).body(), first+`]}`)
		equal(t, n.expect(enqueueRoute).body(), first+`,{"payload":8,"retries":0,"headers":{"path":"12"}}]}`)
		equal(t, shared["path"], "0")
	})
}

func TestEnqueueMiddlewareThatReturnsNoIDFailsTheCall(t *testing.T) {
	for want, refusal := range map[string]error{"EOF": io.EOF, "neither a run ID nor an error": nil} {
		scenario(t, "a", func(t *testing.T, n *network) {
			refuse := func(context.Context, []*EnqueueRequest, EnqueueFunc) ([]string, error) { return nil, refusal }
			n.client.middleware = []Middleware{{Enqueue: refuse}}

			err := (<-enqueue(t.Context(), n, 1)).err

			contains(t, err.Error(), want)
			equal(t, len(n.requests), 0)
		})
	}
}

func TestTheFirstHandlerMiddlewareIsTheOutermost(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.client.middleware = []Middleware{tagging("1"), {}, tagging("2")}
		p := streamingWorker(n, echo, nil)

		p.answer(tasks(9))

		equal(t, string(p.ends(1)["e0"].Result), `"912 2 1"`)
	})
}

func TestHandlerMiddlewareSeesErrorsPanicsAndUndecodablePayloads(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.client.middleware = []Middleware{{Handle: func(ctx context.Context, task *Task[json.RawMessage], next RawHandler) (any, error) {
			_, err := next(ctx, task)
			task.Logf("%t %t %t", err == io.EOF, errors.As(err, new(*PanicError)), errors.As(err, new(*DecodeError)))
			return nil, err
		}}}
		p := streamingWorker(n, func(_ context.Context, task *Task[int]) (any, error) { return 1 / task.Payload, io.EOF }, nil)

		p.answer(tasks(1, 0, "text"))
		ends := p.ends(3)

		contains(t, ends["e0"].Output, "true false false")
		contains(t, ends["e1"].Output, "false true false")
		contains(t, ends["e2"].Output, "false false true")
		contains(t, n.logged(), "the handler panicked")
	})
}

type opaqueError struct{ cause error }

func (opaqueError) Error() string   { return "payment failed" }
func (e opaqueError) Unwrap() error { return e.cause }

func TestTheOutputHasEachCauseOfAnErrorOnce(t *testing.T) {
	err := errors.Join(opaqueError{fmt.Errorf("reading: %w", io.EOF)}, opaqueError{})

	end, output := failure(err, false, nil)

	equal(t, end.Error, "payment failed payment failed")
	equal(t, output, "payment failed\npayment failed\ncaused by: reading: EOF\n")
}

func TestIsFinalIsTrueOnlyIfTheErrorEndsTheRun(t *testing.T) {
	for _, c := range []struct {
		err, cause  error
		early, last bool
	}{
		{nil, nil, false, false},
		{io.EOF, nil, false, true},
		{RetryAfter(1, io.EOF), nil, false, true},
		{fmt.Errorf("sending: %w", Permanent(io.EOF)), nil, true, true},
		{Permanent(Snooze(1)), nil, false, false},
		{io.EOF, context.DeadlineExceeded, false, true},
		{io.EOF, ErrShutdown, false, false},
		{io.EOF, ErrLeaseExpired, false, false},
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		if c.cause != nil {
			cancel(c.cause)
		}
		early, last := &Task[int]{}, &Task[int]{IsLastAttempt: true}

		equal(t, []any{c, early.IsFinal(ctx, c.err), last.IsFinal(ctx, c.err)}, []any{c, c.early, c.last})
	}
}
