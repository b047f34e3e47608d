package carillon

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"testing"
)

func TestOneWorkerServesSeveralQueuesInOrderOrByWeight(t *testing.T) {
	for weight, want := range map[int]string{
		0: `{"jobs":["words","numbers"],"ordered":true,"worker"`,
		3: `{"jobs":["words","numbers"],"weights":{"numbers":3},"worker"`,
	} {
		scenario(t, "a", func(t *testing.T, n *network) {
			shout := func(_ context.Context, task *Task[string]) (string, error) { return task.Payload + "!", nil }
			double := func(_ context.Context, task *Task[int]) (int, error) { return 2 * task.Payload, nil }
			p := startPool(n, nil,
				NewQueue[string, string](n.client, "words").Route(shout),
				NewQueue[int, int](n.client, "numbers").Route(double).Weighted(weight))
			p.exchange = p.expect("GET a/v1/work/stream").acceptSocket()
			first := p.body()
			p.call = decode[sentCall](t, first)

			p.answer(object{"start": []object{
				{"job": "numbers", "execution": "e0", "input": 4}, {"job": "words", "execution": "e1", "input": "hi"},
			}})
			ends := p.ends(2)

			contains(t, first, want)
			equal(t, []string{string(ends["e0"].Result), string(ends["e1"].Result)}, []string{"8", `"hi!"`})
		})
	}
}

func TestInvalidRoutesAreRejectedWithoutARequest(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		queue := NewQueue[any, any](n.client, "q")
		route := queue.Route(echo)
		var tooMany []Route
		for index := range 101 {
			tooMany = append(tooMany, NewQueue[any, any](n.client, fmt.Sprint(index)).Route(echo))
		}
		for want, routes := range map[string][]Route{
			"not 0":          nil,
			"not 101":        tooMany,
			"handler is nil": {queue.Route(nil)},
			"listed twice":   {route, route},
			"weight -1":      {route.Weighted(-1)},
			"weight 1001":    {route.Weighted(1001)},
		} {
			err := n.client.Work(t.Context(), routes, nil)

			is(t, err, ErrInvalid)
			contains(t, err.Error(), want)
		}
		equal(t, len(n.requests), 0)
	})
}

func TestAPayloadThatDoesNotDecodeIsRetried(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		handler := func(context.Context, *Task[int]) (any, error) { return nil, Permanent(io.EOF) }
		p := streamingWorker(n, handler, nil)

		p.answer(tasks("text", 7))
		ends := p.ends(2)

		contains(t, ends["e0"].Error, "the payload does not decode")
		contains(t, n.logged(), "the payload does not decode")
		equal(t, []any{ends["e0"].Retry, ends["e1"].Retry}, []any{nil, false})
	})
}

func TestEveryFieldOfAnAssignmentReachesATypedHandler(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		got := make(chan Task[int], 1)
		p := streamingWorker(n, func(_ context.Context, task *Task[int]) (any, error) { got <- *task; return nil, nil }, nil)

		p.answer(object{"start": json.RawMessage(`[{
			"job": "q", "run": "r", "execution": "e0", "input": 1, "attempt": 2, "fence": 3, "retries": 4, "timeout_ms": 5000,
			"last_attempt": true, "scheduled_at": "2027-01-01T00:00:00Z", "schedule_key": "c7", "event": "push", "workflow": {}, "batch": {},
			"parents": [{"result_omitted": true}], "traceparent": "server", "headers": {"traceparent": "caller"},
			"type": "t", "retries_used": 1, "enqueued_ms": 6, "checkpoint": 7
		}]`)})
		p.ends(1)

		task := <-got
		equal(t, fmt.Sprintln(task.Retries, task.Timeout, task.Traceparent, task.Parents[0].ResultOmitted), "4 5s server true\n")
		for index, field := range reflect.VisibleFields(reflect.TypeOf(task)) {
			if reflect.ValueOf(task).Field(index).IsZero() {
				t.Errorf("%s is not set", field.Name)
			}
		}
	})
}
