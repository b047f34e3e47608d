package carillon

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var resize = NewType[int, string]("q", "resize",
	Retries(2), Delay(time.Minute), Headers(map[string]string{"a": "1", "b": "1"}), Retry(RetryPolicy{Delay: time.Second, Jitter: 0.5}))

func (n *network) expectNothing() {
	n.t.Helper()
	synctest.Wait()
	equal(n.t, len(n.requests), 0)
}

func returning(result string) Handler[int, string] {
	return func(_ context.Context, task *Task[int]) (string, error) { return result + " " + task.Type, nil }
}

func TestTheOptionsOfACallOverrideTheDefaultsOfItsType(t *testing.T) {
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	encode := func(options ...Option) string {
		run, err := encodeRun(resize.request(7, options))
		must(t, err)
		return string(run)
	}

	overridden := encode(At(at), Retries(0), Headers(map[string]string{"b": "2"}), StartWithin(time.Second),
		Retry(RetryPolicy{Jitter: NoJitter, On: []string{"lost"}}))

	equal(t, overridden, `{"payload":7,"at":"2030-01-02T03:04:05Z","retries":0,"headers":{"a":"1","b":"2"},"type":"resize",`+
		`"retry":{"delay":"1000ms","jitter":0,"on":["lost"]},"start_within":"1000ms"}`)
	equal(t, encode(), `{"payload":7,"delay":"60000ms","retries":2,"headers":{"a":"1","b":"1"},"type":"resize",`+
		`"retry":{"delay":"1000ms","jitter":0.5}}`)
}

func TestAScheduleGetsTheDefaultsOfItsType(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		schedule := Schedule[int]{Key: "k", Schedule: "@daily", Retry: &RetryPolicy{Delay: -1}, StartWithin: time.Second}

		done := background(func() (ScheduleOutcome, error) { return resize.Schedule(t.Context(), n.client, schedule) })
		put := n.expect("PUT" + schedulesPath)
		sent := decode[struct{ Schedules []wireSchedule[int] }](t, put.body())
		put.reply(200, object{"schedules": make([]object, 1)})

		must(t, (<-done).err)
		saved, err := sent.Schedules[0].decode()
		must(t, err)
		schedule.Type, schedule.Retries, schedule.Retry = "resize", new(2), &RetryPolicy{Delay: -1, Jitter: 0.5}
		schedule.Headers = map[string]string{"a": "1", "b": "1"}
		equal(t, saved, schedule)
		contains(t, n.logged(), `a schedule of type resize does not get these options of the type: Delay"`)
	})
}

func TestAFollowUpHasTheOptionsOfItsTypeAndWarnsOfThoseThatItCannotHave(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {

		for _, then := range []*Type[int, string]{NewType[int, string]("q", "plain"), resize} {
			go resize.EnqueueManyThen(t.Context(), n.client, nil, then.FollowUp(0).IfSucceeded())
			request := n.expect("POST a/v1/jobs/q/runs")

			var sent struct{ Then object }
			must(t, json.Unmarshal([]byte(request.body()), &sent))
			want := object{"job": "q", "payload": 0.0, "type": then.Name(), "only_if": "succeeded"}
			if then == resize {
				want["retries"], want["headers"] = 2.0, map[string]any{"a": "1", "b": "1"}
				want["retry"] = map[string]any{"delay": "1000ms", "jitter": 0.5}
			}
			equal(t, sent.Then, want)
			equal(t, strings.Contains(n.logged(), "these options of the type: Delay\""), then == resize)
			request.reply(202, object{})
		}
	})
}

func TestAWorkerDeclaresItsTypes(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		plain := NewQueue[int, string](n.client, "q").Route(returning("plain")).ForTypes(Untyped, "crop")
		p := startPool(n, &WorkOptions{Slots: 3}, resize.Route(returning("own")), plain)

		first := p.connect("a")
		p.admit()
		answer := tasks(1, 2, 3)
		answer["start"].([]object)[0]["type"], answer["start"].([]object)[1]["type"] = "resize", "crop"
		p.answer(answer)

		equal(t, first.Types, map[string][]string{"q": {"resize", "", "crop"}})
		ends := p.ends(3)
		equal(t, string(ends["e0"].Result)+string(ends["e1"].Result)+string(ends["e2"].Result), `"own resize""plain crop""plain "`)
	})
}

func TestAmbiguousRoutesAreRefused(t *testing.T) {
	client, err := NewClient(Config{URLs: []string{"http://a"}})
	must(t, err)
	typed, all := resize.Route(returning("")), NewQueue[int, string](client, "q").Route(returning(""))
	many := all.ForTypes()
	for index := range 1001 {
		many.Types = append(many.Types, strings.Repeat("x", index))
	}

	for want, routes := range map[string][]Route{
		`type "resize" of queue "q" is listed twice`: {typed, all.ForTypes("resize")},
		"a route for all":           {typed, all},
		"use ForTypes":              {all, typed},
		"empty list of types":       {all.ForTypes()},
		"the weights 2 and 3":       {typed.Weighted(2), all.ForTypes("crop").Weighted(3)},
		"have 1000 types, not 1001": {many},
		"the handler is nil":        {resize.Route(nil)},
	} {
		_, err := client.NewWorker(routes, nil)

		equal(t, errors.Is(err, ErrInvalid), true)
		contains(t, err.Error(), want)
	}
}

func resizableWorker(n *network) (*Worker, *peer) {
	worker, err := n.client.NewWorker([]Route{NewQueue[any, any](n.client, "q").Route(echo)}, &WorkOptions{Slots: 2})
	must(n.t, err)
	return worker, startPeer(n, worker.Work)
}

func TestAStreamSendsChangedSlotsOnce(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		worker, p := resizableWorker(n)
		equal(t, p.connect("a").Slots, 2)
		p.admit()

		must(t, worker.SetSlots(t.Context(), 1))

		equal(t, p.read().Slots, 1)
		p.answer(object{})
		equal(t, p.read().Slots, 0)
		is(t, worker.SetSlots(t.Context(), 0), ErrInvalid)
		is(t, worker.Work(t.Context()), ErrInvalid)
	})
}

func TestChangingSlotsEndsAnIdlePoll(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		worker, p := resizableWorker(n)
		n.expect("GET a/v1/work/stream").refuse(404, "not-found")
		p.poll("a", nil)
		equal(t, p.open("POST a/v1/work").Wait, "10000ms")

		must(t, worker.SetSlots(t.Context(), 1))

		synctest.Wait()
		is(t, p.Context().Err(), context.Canceled)
		equal(t, p.poll("a", nil).Slots, 1)
	})
}
