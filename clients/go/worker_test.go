package carillon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type sentCall struct {
	Seq                 int64
	Worker, Place, Wait string
	Leaving             bool
	Runs                []sentReport
	Slots               int
	Types               map[string][]string
}

type sentReport struct {
	Execution, Output, Error, Snooze string
	Progress                         *Progress
	Ended, Exact                     bool
	Result                           json.RawMessage
	Retry                            any
	HandBack                         string `json:"hand_back"`
	Omitted                          bool   `json:"result_omitted"`
}

// peer plays the server for one worker.
type peer struct {
	*network
	*exchange
	t        *testing.T
	shutDown context.CancelFunc
	ended    <-chan result[any]
	// The last call that was read.
	call sentCall
}

func startWorker[P any](n *network, handler Handler[P, any], options *WorkOptions) *peer {
	return startPool(n, options, NewQueue[P, any](n.client, "q").Route(handler))
}

func startPool(n *network, options *WorkOptions, routes ...Route) *peer {
	return startPeer(n, func(ctx context.Context) error { return n.client.Work(ctx, routes, options) })
}

func startPeer(n *network, work func(context.Context) error) *peer {
	ctx, shutDown := context.WithCancel(n.t.Context())
	finished := make(chan struct{})
	n.t.Cleanup(func() { <-finished })
	ended := background(func() (any, error) {
		defer close(finished)
		return nil, work(ctx)
	})
	return &peer{network: n, t: n.t, shutDown: shutDown, ended: ended}
}

// streamingWorker starts a worker and admits its stream.
func streamingWorker[P any](n *network, handler Handler[P, any], options *WorkOptions) *peer {
	p := startWorker(n, handler, options)
	p.connect("a")
	p.admit()
	return p
}

// connect accepts a stream, and reads its first line.
func (p *peer) connect(host string) sentCall {
	p.t.Helper()
	p.exchange = p.expect("GET " + host + "/v1/work/stream").acceptSocket()
	return p.read()
}

// admit answers the first line, and the line that echoes the place.
func (p *peer) admit() {
	p.t.Helper()
	p.answer(object{})
	synctest.Wait()
	for len(p.lines) > 0 {
		p.read()
	}
	p.answer(object{})
	synctest.Wait()
}

func (p *peer) open(route string) sentCall {
	p.t.Helper()
	p.exchange = p.expect(route)
	return p.read()
}

func (p *peer) poll(host string, answer object) sentCall {
	p.t.Helper()
	call := p.open("POST " + host + "/v1/work")
	full := object{"place": "p", "valid_ms": 7000}
	maps.Copy(full, withResultLimits(answer))
	p.reply(200, full)
	return call
}

// read also checks the server's limits.
func (p *peer) read() sentCall {
	p.t.Helper()
	line := p.body()
	if len(line) > 700_000 || strings.Count(line, ",") > 100_000 {
		p.t.Fatalf("a line is too large: %d bytes", len(line))
	}
	p.call = decode[sentCall](p.t, line)
	return p.call
}

// answer acknowledges the last call that was read.
func (p *peer) answer(fields object) {
	fields["seq"], fields["place"], fields["valid_ms"] = p.call.Seq, "p", 7000
	p.send(withResultLimits(fields))
}

// withResultLimits gives the tasks of an answer the limit that a server always announces.
func withResultLimits(answer object) object {
	start, _ := answer["start"].([]object)
	for _, task := range start {
		if task["max_result_bytes"] == nil {
			task["max_result_bytes"] = 64 << 10
		}
	}
	return answer
}

func tasks(inputs ...any) object {
	var start []object
	for index, input := range inputs {
		start = append(start, object{"job": "q", "execution": fmt.Sprint("e", index), "input": input, "again": true, "lease_ms": nil})
	}
	return object{"start": start}
}

// ends acknowledges lines until it has a number of ends, and returns them with all output.
func (p *peer) ends(count int) map[string]sentReport {
	reports := map[string]sentReport{}
	for count > 0 {
		var done []string
		for _, report := range p.read().Runs {
			report.Output = reports[report.Execution].Output + report.Output
			if reports[report.Execution] = report; report.Ended {
				count--
				done = append(done, report.Execution)
			}
		}
		p.answer(object{"done": done})
	}
	return reports
}

// untilCancelled returns a handler, and the causes for which its contexts end.
func untilCancelled() (Handler[any, any], chan error) {
	causes := make(chan error, 100)
	return func(ctx context.Context, _ *Task[any]) (any, error) {
		<-ctx.Done()
		causes <- context.Cause(ctx)
		return nil, ctx.Err()
	}, causes
}

func echo(_ context.Context, task *Task[any]) (any, error) { return task.Payload, nil }

type panicsWhenEncoded struct{}

func (panicsWhenEncoded) MarshalJSON() ([]byte, error) { panic("no JSON") }

func TestEachWayInWhichAHandlerEndsIsReported(t *testing.T) {
	type end = sentReport
	broken := errors.New("broken\nbadly")
	returns := func(value any, err error) func() (any, error) { return func() (any, error) { return value, err } }
	nested := func(depth int) json.RawMessage {
		return json.RawMessage(strings.Repeat("[", depth) + strings.Repeat("]", depth))
	}
	for name, c := range map[string]struct {
		do   func() (any, error)
		want end
	}{
		"result":         {returns(object{"a": `"__proto__":\`}, nil), end{Result: json.RawMessage(`{"a":"\"__proto__\":\\"}`)}},
		"deepest result": {returns(nested(29), nil), end{Result: nested(29)}},
		"error":          {returns(1, broken), end{Error: "broken badly", Output: "broken\nbadly\n"}},
		"empty error":    {returns(1, errors.New("")), end{Error: "error"}},
		"long error":     {returns(1, errors.New(strings.Repeat("é", 1e6))), end{Error: strings.Repeat("é", 200)}},
		"permanent":      {returns(1, fmt.Errorf("a: %w", Permanent(broken))), end{Error: "a: broken badly", Retry: false}},
		"retry after":    {returns(1, RetryAfter(time.Minute, broken)), end{Error: "broken badly", Retry: "60000ms"}},
		"snooze":         {returns(1, Snooze(-time.Second)), end{Error: "snoozed", Snooze: "0ms"}},
		"panic":          {func() (any, error) { panic("boom") }, end{Error: "panic: boom", Output: "worker_test.go"}},
		"Goexit": {
			func() (any, error) { runtime.Goexit(); return 1, nil },
			end{Error: "the handler called runtime.Goexit", Output: "worker_test.go"},
		},
		"nil pointer as error": {
			returns(1, (*PermanentError)(nil)),
			end{Error: "panic: runtime error: invalid memory address or nil pointer dereference"},
		},
		"oversized":        {returns(strings.Repeat("x", 65535), nil), end{Omitted: true, Output: "left out: it has 65537 bytes"}},
		"unserialisable":   {returns(make(chan int), nil), end{Omitted: true, Output: "left out: json: unsupported type"}},
		"encoding panics":  {returns(panicsWhenEncoded{}, nil), end{Omitted: true, Output: "left out: panic: no JSON"}},
		"too deep":         {returns(nested(30), nil), end{Omitted: true, Output: "left out: it is nested"}},
		"reserved key":     {returns(object{"__proto__": 1}, nil), end{Omitted: true, Output: "left out: it has the key"}},
		"escaped reserved": {returns(json.RawMessage(`{"\u005f_proto__" : 1}`), nil), end{Omitted: true, Output: "left out: it has the key"}},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, "a", func(t *testing.T, n *network) {
				p := streamingWorker(n, func(context.Context, *Task[any]) (any, error) { return c.do() }, nil)

				p.answer(tasks(1))
				got := p.ends(1)["e0"]

				contains(t, got.Output, c.want.Output)
				c.want.Execution, c.want.Ended, c.want.Output = "e0", true, got.Output
				equal(t, got, c.want)
			})
		})
	}
}

func TestMiddlewareCanMakeADecodeErrorPermanent(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.client.middleware = []Middleware{{Handle: func(ctx context.Context, task *Task[json.RawMessage], next RawHandler) (any, error) {
			result, err := next(ctx, task)
			if errors.As(err, new(*DecodeError)) {
				return nil, Permanent(err)
			}
			return result, err
		}}}
		p := streamingWorker(n, func(_ context.Context, task *Task[int]) (any, error) { return task.Payload, nil }, nil)

		p.answer(tasks("text", 7))
		ends := p.ends(2)

		contains(t, ends["e0"].Error, "the payload does not decode")
		equal(t, ends["e0"].Retry, any(false))
		equal(t, string(ends["e1"].Result), "7")
	})
}

func TestATaskHasItsWorkflowRunAndBatch(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		got := make(chan *Task[any], 1)
		p := streamingWorker(n, func(_ context.Context, task *Task[any]) (any, error) { got <- task; return nil, nil }, nil)
		inputs := map[string]any{"version": "1.10"}

		p.answer(object{"start": []object{{
			"job":       "q",
			"execution": "e0",
			"workflow":  object{"id": "w", "logical_time": "2026-11-30T23:30:00Z", "logical_date": "2026-12-01", "inputs": inputs},
			"batch":     object{"id": "m1", "job": "b", "runs": 10, "succeeded": 4, "failed": 3, "cancelled": 2, "missed": 1, "refused": 5},
		}}})
		p.ends(1)

		task := <-got
		equal(t, task.Workflow, &Workflow{"w", time.Date(2026, 11, 30, 23, 30, 0, 0, time.UTC), "2026-12-01", inputs})
		equal(t, task.Batch, &EndedBatch{"m1", "b", 10, 4, 3, 2, 1, 5})
	})
}

func TestLargeResultsAndOutputAreSplitAcrossLines(t *testing.T) {
	for _, value := range []any{strings.Repeat("x", 50_000), make([]int, 30_000)} {
		scenario(t, "a", func(t *testing.T, n *network) {
			output := strings.Repeat("\x01€", 20_000)
			p := streamingWorker(n, func(_ context.Context, task *Task[any]) (any, error) {
				io.WriteString(task.Output, output)
				return value, nil
			}, nil)

			p.answer(tasks(make([]any, 32)...))

			for _, end := range p.ends(32) {
				equal(t, end.Output == output && string(end.Result) == string(mustMarshal(value)), true)
			}
		})
	}
}

func TestOutputKeepsItsTailAndWholeCharacters(t *testing.T) {
	var buffer outputBuffer
	buffer.write([]byte("a\xe2\x82"))
	chunk, _ := buffer.next(false)
	equal(t, string(chunk), "a")
	buffer.markSent(1, len(chunk))

	buffer.write([]byte("\xac" + strings.Repeat("€", 200_000) + "end"))
	buffer.acknowledge(1)

	equal(t, string(buffer.data) == "\ncarillon: "+droppedNote+"\n"+strings.Repeat("€", 85_332)+"end", true)
	equal(t, buffer.sent, 0)
}

func TestANewStreamRepeatsWhatWasNotAcknowledgedAndStartsNothingTwice(t *testing.T) {
	scenario(t, "a b", func(t *testing.T, n *network) {
		var starts atomic.Int32
		step := make(chan struct{})
		p := streamingWorker(n, func(_ context.Context, task *Task[any]) (any, error) {
			starts.Add(1)
			task.Logf("first")
			<-step
			task.Logf("second")
			task.Progress(99, "almost")
			return 1, nil
		}, nil)
		p.answer(tasks(1))
		equal(t, p.read().Runs, []sentReport{{Execution: "e0", Output: "first\n"}})
		p.answer(object{})
		close(step)
		lost := p.read()

		p.send(object{"problem": problem(503, "no-leader")})
		first := p.connect("b")

		equal(t, first.Runs, lost.Runs)
		equal(t, first.Runs[0].Output, "second\n")
		equal(t, first.Runs[0].Progress, &Progress{99, "almost"})
		equal(t, []any{first.Seq, first.Place, len(first.Worker)}, []any{lost.Seq + 1, "p", 32})
		p.answer(object{"done": []string{"e0"}})
		p.closeNormally()
		equal(t, len(p.connect("b").Runs), 0)
		p.answer(tasks(1))
		synctest.Wait()
		equal(t, starts.Load(), 1)
	})
}

func TestTasksThatArriveTooLateStartOnlyOnTheNextStream(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		p := streamingWorker(n, echo, nil)
		late := tasks(1)
		late["seq"], late["valid_ms"] = p.call.Seq, 400
		p.read()

		p.send(late)

		equal(t, len(p.connect("a").Runs), 0)
		p.answer(tasks(1))
		equal(t, string(p.ends(1)["e0"].Result), "1")
	})
}

func TestAStopOrATimeoutEndsTheHandlersContext(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		handler, causes := untilCancelled()
		p := streamingWorker(n, handler, nil)
		p.answer(object{"start": []object{{"job": "q", "execution": "stopped"}, {"job": "q", "execution": "slow", "timeout_ms": 60_000}}})

		p.answer(object{"stop": []string{"stopped"}})
		p.ends(2)

		equal(t, []error{<-causes, <-causes}, []error{ErrStopped, context.DeadlineExceeded})
	})
}

func TestOnlyAttemptsThatAreRetriedElsewhereStopWhenTheirLeasesExpire(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		handler, causes := untilCancelled()
		p := streamingWorker(n, handler, nil)
		p.answer(object{"start": []object{
			{"job": "q", "execution": "long", "again": true, "lease_ms": 30_000}, {"job": "q", "execution": "short", "again": true}, {"job": "q", "execution": "once"},
		}})
		p.read()
		p.answer(object{})
		renewed := time.Now()

		n.set("", "a")

		for _, lease := range []time.Duration{7 * time.Second, 30 * time.Second} {
			equal(t, <-causes, ErrLeaseExpired)
			equal(t, time.Since(renewed), lease)
		}
		n.set("")
		handedBack := map[string]string{}
		for _, report := range p.connect("a").Runs {
			handedBack[report.Execution] = report.HandBack
		}
		equal(t, handedBack, map[string]string{"long": "lease-expired", "short": "lease-expired", "once": ""})
	})
}

func TestShutdownFinishesQuickAttemptsAndHandsBackTheRest(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		slow, causes := untilCancelled()
		p := streamingWorker(n, func(ctx context.Context, task *Task[any]) (any, error) {
			if task.Payload == "slow" {
				return slow(ctx, task)
			}
			time.Sleep(24 * time.Second)
			return "done", ctx.Err()
		}, nil)
		p.answer(tasks("quick", "slow"))
		synctest.Wait()

		p.shutDown()
		equal(t, p.read().Leaving, true)
		p.answer(tasks("quick", "slow", "late"))
		ends := p.ends(3)

		equal(t, []string{string(ends["e0"].Result), ends["e1"].HandBack, ends["e2"].HandBack}, []string{`"done"`, "shutdown", "unstarted"})
		equal(t, <-causes, ErrShutdown)
		must(t, (<-p.ended).err)
	})
}

func TestAnAbortedShutdownWithoutAServerReturnsAnErrorInTime(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		handler, _ := untilCancelled()
		abort := make(chan struct{})
		p := streamingWorker(n, handler, &WorkOptions{Abort: abort})
		p.answer(tasks(1))
		synctest.Wait()
		started := time.Now()

		n.set("", "a")
		p.shutDown()
		close(abort)

		is(t, (<-p.ended).err, ErrUnavailable)
		equal(t, time.Since(started), 5*time.Second)
	})
}

func TestAnIdleWorkerShutsDownAtOnceWithoutAServer(t *testing.T) {
	scenario(t, "a b", func(t *testing.T, n *network) {
		n.set("", "a", "b")
		p := startWorker(n, echo, nil)
		time.Sleep(time.Hour)
		started := time.Now()

		p.shutDown()

		must(t, (<-p.ended).err)
		equal(t, time.Since(started), 0)
	})
}

func TestAWorkerOutlastsADeletedJobAndThenStreamsAgain(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		p := streamingWorker(n, echo, nil)

		p.send(object{"problem": problem(404, "not-found")})
		p.connect("a")
		p.send(object{"problem": problem(409, "conflict")})
		p.connect("a")
		p.admit()

		for _, want := range []string{"detail of not-found", "detail of conflict", "reconnected"} {
			contains(t, n.logged(), want)
		}
	})
}

func TestARejectedWorkerCancelsItsHandlersAndReturnsTheError(t *testing.T) {
	for status, want := range map[int]error{400: ErrInvalid, 401: ErrUnauthorized, 403: ErrForbidden} {
		scenario(t, "a", func(t *testing.T, n *network) {
			handler, causes := untilCancelled()
			p := streamingWorker(n, handler, nil)
			p.answer(tasks(1))

			p.send(object{"problem": problem(status, "code")})

			is(t, (<-p.ended).err, want)
			equal(t, len(causes), 1)
		})
	}
}

func TestAWorkerTriesTheNextServerAfterAnyErrorFromAProxy(t *testing.T) {
	for _, status := range []int{400, 401, 403, 404, 521} {
		for _, body := range []any{"a proxy's page", object{"code": "denied", "message": "by a gateway"}} {
			scenario(t, "a b", func(t *testing.T, n *network) {
				p := startWorker(n, echo, nil)

				n.expect("GET a/v1/work/stream").reply(status, body)
				if status < 500 {
					n.expect("POST a/v1/work").reply(status, body)
				}

				p.connect("b")
				p.answer(tasks(7))
				equal(t, string(p.ends(1)["e0"].Result), "7")
			})
		}
	}
}

func TestOnlyTheResultThatExceedsTheBodyLimitOfAProxyIsOmitted(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		p := streamingWorker(n, func(_ context.Context, task *Task[int]) (any, error) {
			task.Logf("working")
			return strings.Repeat("x", task.Payload), nil
		}, nil)
		p.answer(tasks(3000, 9000, 3000))
		synctest.Wait()
		p.closeNormally()
		n.expect("GET a/v1/work/stream").refuse(404, "not-found")

		ends := map[string]sentReport{}
		for polls := 0; polls < 10 && len(ends) < 3; polls++ {
			if len(mustMarshal(p.open("POST a/v1/work"))) > 5000 {
				p.reply(413, "a proxy's page")
				continue
			}
			var done []string
			for _, report := range p.call.Runs {
				if report.Ended {
					ends[report.Execution], done = report, append(done, report.Execution)
				}
			}
			p.reply(200, object{"place": "p", "valid_ms": 7000, "done": done})
		}

		equal(t, []int{len(ends["e0"].Result), len(ends["e2"].Result)}, []int{3002, 3002})
		contains(t, ends["e1"].Output, "working\ncarillon: the result is left out: ")
		equal(t, ends["e1"], sentReport{Execution: "e1", Ended: true, Omitted: true, Output: ends["e1"].Output})
	})
}

func TestShutdownInterruptsALongPoll(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		p := startWorker(n, echo, nil)
		n.expect("GET a/v1/work/stream").refuse(404, "not-found")
		p.poll("a", object{})
		p.open("POST a/v1/work")

		p.shutDown()

		equal(t, p.poll("a", object{"start": []object{{"job": "q", "execution": "e0", "input": 7}}}).Leaving, true)
		equal(t, p.poll("a", object{"done": []string{"e0"}}).Runs[0].HandBack, "unstarted")
		must(t, (<-p.ended).err)
	})
}
