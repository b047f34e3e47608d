package carillon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const enqueueRoute = "POST a/v1/queues/q/runs"

func enqueue(ctx context.Context, n *network, payload any, options ...Option) <-chan result[string] {
	return background(func() (string, error) { return NewQueue[any, any](n.client, "q").Enqueue(ctx, payload, options...) })
}

// accept uses the payloads as IDs, refuses the payload "bad", and returns the payloads.
func (e *exchange) accept() (payloads []string) {
	var outcomes []object
	for _, run := range decode[struct{ Runs []object }](e.t, e.body()).Runs {
		payload := fmt.Sprint(run["payload"])
		payloads = append(payloads, payload)
		if payload == "bad" {
			outcomes = append(outcomes, object{"problem": problem(400, "invalid")})
		} else {
			outcomes = append(outcomes, object{"id": payload})
		}
	}
	e.reply(202, object{"runs": outcomes})
	return payloads
}

func TestOptionsAndPayloadsAreEncoded(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.FixedZone("", 3600))
	client := new(Client)

	run, err := encodeRun(NewQueue[any, any](client, "q").newRequest([]any{"<", int64(1<<63 - 1), []byte("hi"), at}, []Option{
		Delay(-time.Second), At(at), Key("k"), KeyFor(time.Second), OnSameKey(Postpone), ConcurrencyKey("c"), Priority(0),
		Inputs(map[string]string{"city": "Rome"}),
	}))

	must(t, err)
	equal(t, string(run), `{"payload":["<",9223372036854775807,"aGk=","2030-01-02T03:04:05+01:00"],"delay":"0ms",`+
		`"at":"2030-01-02T02:04:05Z","key":"k","key_for":"1000ms","on_same_key":"postpone","concurrency_key":"c",`+
		`"priority":0,"inputs":{"city":"Rome"}}`)
}

func TestConcurrentCallsShareARequestAndKeepTheirOwnResults(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		ctx := t.Context()
		cancelled, cancel := context.WithCancel(ctx)
		one, two, bad := enqueue(ctx, n, 1), enqueue(ctx, n, 2), enqueue(ctx, n, "bad")
		dropped, three := enqueue(cancelled, n, "dropped"), enqueue(ctx, n, 3)
		cancel()
		is(t, (<-dropped).err, context.Canceled)

		equal(t, n.expect(enqueueRoute).accept(), []string{"1"})
		equal(t, n.expect(enqueueRoute).accept(), []string{"2", "bad", "3"})

		equal(t, []result[string]{<-one, <-two, <-three}, []result[string]{{"1", nil}, {"2", nil}, {"3", nil}})
		is(t, (<-bad).err, ErrInvalid)
	})
}

func TestASharedRequestIsCancelledOnlyWhenAllCallersHaveGivenUp(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		first, cancelFirst := context.WithCancel(t.Context())
		second, cancelSecond := context.WithCancel(t.Context())
		enqueue(t.Context(), n, 0)
		enqueue(first, n, 1)
		enqueue(second, n, 2)
		n.expect(enqueueRoute).accept()
		shared := n.expect(enqueueRoute)

		cancelFirst()
		synctest.Wait()
		must(t, shared.Context().Err())
		cancelSecond()
		synctest.Wait()
		is(t, shared.Context().Err(), context.Canceled)
	})
}

func TestTimeBehindSuccessfulRequestsDoesNotUseUpTheRetryPeriod(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.client.retryFor = time.Second
		enqueue(t.Context(), n, 1)
		second := enqueue(t.Context(), n, 2)

		slow := n.expect(enqueueRoute)
		time.Sleep(2 * time.Second)
		slow.accept()
		n.expect(enqueueRoute).refuse(503, "no-leader")
		n.expect(enqueueRoute).accept()

		equal(t, <-second, result[string]{"2", nil})
	})
}

func TestACallWithARequestIDIsSentAlone(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		plain, own := enqueue(t.Context(), n, 1), enqueue(t.Context(), n, 2, RequestID("mine"))

		first, second := n.expect(enqueueRoute), n.expect("POST a/v1/jobs/q/run?wait=false")
		second.reply(202, object{"run": object{"id": "2"}})

		equal(t, second.Header.Get("Idempotency-Key"), "mine")
		equal(t, first.accept(), []string{"1"})
		equal(t, (<-plain).value+(<-own).value, "12")
	})
}

func TestARepeatedCallReturnsARunThatRetentionHasRemoved(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		var repeated bool
		done := enqueue(t.Context(), n, 1, RequestID("mine"), Repeated(&repeated))

		removed := object{"status": 404, "code": "not-found", "reason": "expired", "subject": object{"kind": "run", "name": "r1"}, "detail": "gone"}
		n.expect("POST a/v1/jobs/q/run?wait=false").reply(404, removed)

		equal(t, <-done, result[string]{"r1", nil})
		equal(t, repeated, true)
	})
}

func TestEnqueueRetriesWhileTheQueueIsFull(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		done := enqueue(t.Context(), n, 1)

		n.expect(enqueueRoute).reply(202, object{"runs": []object{{"problem": problem(429, "overloaded")}}})
		n.expect(enqueueRoute).accept()

		equal(t, <-done, result[string]{"1", nil})
	})
}

func (e *exchange) refuseAsFull() {
	outcomes := decode[struct{ Runs []object }](e.t, e.body()).Runs
	for index := range outcomes {
		outcomes[index] = object{"problem": problem(429, "overloaded")}
	}
	e.reply(202, object{"runs": outcomes})
}

func TestRefusedCallsAreRetriedAheadOfLaterOnesUnlessCancelled(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		cancelled, cancel := context.WithCancel(t.Context())
		enqueue(t.Context(), n, 0)
		enqueue(t.Context(), n, 1)
		dropped := enqueue(cancelled, n, "dropped")
		enqueue(t.Context(), n, 2)
		n.expect(enqueueRoute).accept()
		full := n.expect(enqueueRoute)
		enqueue(t.Context(), n, 3)

		full.refuseAsFull()
		synctest.Wait()
		cancel()

		err := (<-dropped).err
		is(t, err, context.Canceled)
		is(t, err, ErrOverloaded)
		equal(t, n.expect(enqueueRoute).accept(), []string{"1", "2", "3"})
	})
}

func TestEnqueueFailsIfTheQueueIsStillFullAfterTheRetryPeriod(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.client.retryFor = time.Millisecond
		done := enqueue(t.Context(), n, 1)

		n.expect(enqueueRoute).refuseAsFull()
		n.expect(enqueueRoute).refuseAsFull()

		is(t, (<-done).err, ErrOverloaded)
	})
}

func TestEnqueueManyStopsAtAFullQueue(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		items := make([]Item[int], batchRunsMax+1)
		done := background(func() ([]string, error) { return NewQueue[int, any](n.client, "q").EnqueueMany(t.Context(), items) })

		n.expect(enqueueRoute).refuseAsFull()

		var many *EnqueueManyError
		equal(t, errors.As((<-done).err, &many), true)
		is(t, many.Errors[batchRunsMax], ErrOverloaded)
		equal(t, len(n.requests), 0)
	})
}

func TestAnUnusablePayloadOrNameFailsWithoutARequest(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		contains(t, (<-enqueue(t.Context(), n, make(chan int))).err.Error(), "encoding the payload")
		contains(t, (<-enqueue(t.Context(), n, json.RawMessage("\"\xff\""))).err.Error(), "UTF-8")
		is(t, (<-enqueue(t.Context(), n, strings.Repeat("x", 2<<20))).err, ErrTooLarge)
		_, cancelErr := n.client.Cancel(t.Context(), "")
		is(t, cancelErr, ErrInvalid)
		_, err := NewQueue[int, int](n.client, "q").EnqueueMany(t.Context(), []Item[int]{{Options: []Option{RequestID("x")}}})
		is(t, err, ErrInvalid)

		equal(t, len(n.requests), 0)
	})
}

func TestEnqueueManySplitsByCountAndSizeAndSaysWhichRunsFailed(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		items := make([]Item[any], 505)
		for index := range items {
			items[index].Payload = index
		}
		items[1].Payload, items[501].Payload = "bad", strings.Repeat("x", 2<<20)
		items[502].Payload, items[503].Payload = strings.Repeat("x", 200_000), strings.Repeat("y", 200_000)

		done := background(func() ([]string, error) { return NewQueue[any, any](n.client, "q").EnqueueMany(t.Context(), items) })
		for _, count := range []int{500, 1, 1} {
			equal(t, len(n.expect(enqueueRoute).accept()), count)
		}
		n.expect(enqueueRoute).refuse(404, "not-found")

		got := <-done
		var many *EnqueueManyError
		equal(t, errors.As(got.err, &many), true)
		equal(t, []string{got.value[0], got.value[1], got.value[500], got.value[504]}, []string{"0", "", "500", ""})
		for index, want := range map[int]error{0: nil, 1: ErrInvalid, 501: ErrTooLarge, 502: nil, 504: ErrNotFound} {
			is(t, many.Errors[index], want)
		}
		contains(t, got.err.Error(), "4 of 505")
	})
}

func TestWaitReturnsTheTypedResultOrARunError(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		wait := func(state string, attempts ...object) result[int64] {
			done := background(func() (int64, error) { return NewQueue[any, int64](n.client, "q").Wait(t.Context(), "r") })
			n.expect("GET a/v1/runs/r?wait=10000ms").reply(200, object{"state": "delayed"})
			n.expect("GET a/v1/runs/r?wait=10000ms").reply(200, object{"id": "r", "job": "q", "state": state, "executions": attempts})
			return <-done
		}
		failed := object{"outcome": "failed", "reason": "no address"}

		equal(t, wait("succeeded", failed, object{"outcome": "succeeded", "result": 1<<63 - 1}), result[int64]{1<<63 - 1, nil})
		equal(t, wait("succeeded", object{"outcome": "succeeded", "result": nil}), result[int64]{})
		contains(t, wait("succeeded", object{"outcome": "succeeded", "result": "text"}).err.Error(), "decoding the result")
		var runError *RunError
		equal(t, errors.As(wait("failed", failed).err, &runError), true)
		equal(t, runError.Error(), "carillon: run r of q: failed: no address")
	})
}
