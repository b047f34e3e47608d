package carillon

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// untilNextLine reads a line, and returns how long that took.
func (p *peer) untilNextLine() time.Duration {
	started := time.Now()
	p.read()
	return time.Since(started)
}

func TestAnIdleWorkerWaitsForAdmissionAndSendsFewHeartbeats(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		handler, _ := untilCancelled()
		p := startWorker(n, handler, nil)
		p.connect("a")
		time.Sleep(29 * time.Second)
		equal(t, len(p.lines), 0)
		p.admit()

		equal(t, p.untilNextLine(), 5*time.Second)
		equal(t, p.call.Place, "")
		p.answer(tasks(1))
		equal(t, p.untilNextLine(), 500*time.Millisecond)
	})
}

func TestANewPlaceIsEchoedAtOnce(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		p := streamingWorker(n, echo, nil)

		p.send(object{"seq": p.call.Seq, "place": "other"})

		equal(t, p.untilNextLine(), 0)
		equal(t, p.call.Place, "other")
	})
}

func TestAFailedRequestMakesAnIdleWorkerCheckItsServer(t *testing.T) {
	scenario(t, "a b", func(t *testing.T, n *network) {
		p := streamingWorker(n, echo, nil)
		time.Sleep(time.Second)
		n.set("", "a")

		do(t.Context(), n.client)
		n.expect("POST b/v1/x").reply(200, nil)

		equal(t, p.untilNextLine(), 0)
		sentAt := time.Now()
		p.connect("b")
		equal(t, time.Since(sentAt).Truncate(500*time.Millisecond), 3500*time.Millisecond)
	})
}

func TestIdleWorkersReconnectTwoAtATime(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		var peers []*peer
		for range 5 {
			peers = append(peers, streamingWorker(n, echo, nil))
		}

		for _, p := range peers {
			p.stream.Close()
		}

		time.Sleep(time.Second)
		peers[0].connect("a")
		synctest.Wait()
		equal(t, len(n.requests), 1)
		peers[0].admit()
		equal(t, len(n.requests), 2)
	})
}

func TestAWorkerWithAnExpiredTaskDoesNotWaitForIdleWorkers(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		p := streamingWorker(n, echo, nil)
		for _, idle := range []*peer{streamingWorker(n, echo, nil), streamingWorker(n, echo, nil)} {
			idle.stream.Close()
		}
		time.Sleep(time.Second)
		late := tasks(1)
		late["seq"], late["valid_ms"] = p.call.Seq, 0

		p.send(late)

		synctest.Wait()
		equal(t, len(n.requests), 3)
	})
}

func TestAnIdleWorkerHonoursRetryAfterAndDoesNotPoll(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		p, started := startWorker(n, echo, nil), time.Now()

		for range 4 {
			n.expect("GET a/v1/work/stream").reply(429, problem(429, "overloaded"), "Retry-After", "10")
		}

		p.connect("a")
		equal(t, time.Since(started).Truncate(8*time.Second), 40*time.Second)
	})
}

func TestOnlyABusyWorkerMovesToTheLeader(t *testing.T) {
	scenario(t, "a b", func(t *testing.T, n *network) {
		handler, _ := untilCancelled()
		p := streamingWorker(n, handler, nil)
		n.set("b")
		must(t, n.client.findLeader(t.Context()))
		p.answer(tasks(make([]any, 20)...))
		p.read()

		p.answer(object{"start": []object{{"job": "q", "execution": "one more"}}})

		equal(t, <-p.lines, []byte{})
		p.closeNormally()
		equal(t, len(p.connect("b").Runs), 21)
		equal(t, n.logged(), "")
	})
}

func TestAWorkerPollsWhereStreamsDoNotWorkAndTriesAgainLater(t *testing.T) {
	const upgrade = "GET a/v1/work/stream"
	for name, block := range map[string]func(*network){
		"unanswered":  func(n *network) { n.expect(upgrade); n.expect(upgrade); n.expect(upgrade) },
		"stripped":    func(n *network) { n.expect(upgrade).refuse(426, "invalid") },
		"no route":    func(n *network) { n.expect(upgrade).refuse(404, "not-found") },
		"unsupported": func(n *network) { n.expect(upgrade).reply(501, nil) },
		"a page":      func(n *network) { n.expect(upgrade).reply(200, "a proxy's page") },
		"wrapped body": func(n *network) {
			n.expect(upgrade).response <- &http.Response{StatusCode: 101, Body: io.NopCloser(strings.NewReader(""))}
		},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, "a", func(t *testing.T, n *network) {
				p := startWorker(n, echo, nil)

				block(n)
				p.poll("a", tasks(7))
				reported := p.poll("a", object{"done": []string{"e0"}})

				equal(t, string(reported.Runs[0].Result), "7")
				for range 30 {
					equal(t, p.open("POST a/v1/work").Wait, "10000ms")
					time.Sleep(10 * time.Second)
					p.reply(200, object{})
				}
				n.expect(upgrade)
				p.poll("a", object{})
				equal(t, strings.Count(n.logged(), "the worker polls"), 1)
			})
		})
	}
}
