package carillon

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var oneRun = object{"runs": []object{{"id": "r"}}}

type streamHeader struct {
	ID                   int
	Operation, Name, Key string
}

func (n *network) startEnqueue() <-chan result[string] {
	return background(func() (string, error) { return NewQueue[int, int](n.client, "q").Enqueue(n.t.Context(), 1) })
}

// enqueuePlainly returns the idempotency key of the last request.
func (n *network) enqueuePlainly(count int) (key string) {
	for range count {
		done := n.startEnqueue()
		e := n.expect("POST a/v1/queues/q/runs")
		e.reply(202, oneRun)
		must(n.t, (<-done).err)
		key = e.Header.Get("Idempotency-Key")
	}
	synctest.Wait()
	return key
}

// requestUpgrade treats the test's transport as a standard one.
func (n *network) requestUpgrade() *exchange {
	n.client.streams["http://a"] = &requestStream{client: n.client, server: "http://a"}
	n.t.Cleanup(n.client.Close)
	n.enqueuePlainly(3)
	return n.expect("GET a/v1/stream")
}

func (n *network) openRequestStream() *exchange {
	defer synctest.Wait()
	return n.requestUpgrade().acceptSocket()
}

func (e *exchange) readCall() streamHeader {
	header, body, _ := strings.Cut(e.body(), "\n")
	equal(e.t, body, `{"runs":[{"payload":1}]}`)
	return decode[streamHeader](e.t, header)
}

func (e *exchange) answerCall(call streamHeader, status int, body object) {
	e.sendMessage(fmt.Appendf(nil, `{"id":%d,"status":%d,"headers":{}}`+"\n%s", call.ID, status, mustMarshal(body)))
}

func TestFrequentEnqueuesUseAStreamUntilItIsIdle(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		e, started := n.openRequestStream(), time.Now()

		accepted, call := n.startEnqueue(), e.readCall()
		e.answerCall(streamHeader{ID: 99}, 500, nil)
		e.answerCall(call, 202, oneRun)
		refused := n.startEnqueue()
		e.answerCall(e.readCall(), 404, problem(404, "not-found"))

		equal(t, []string{call.Operation, call.Name, (<-accepted).value}, []string{"enqueue", "q", "r"})
		is(t, (<-refused).err, ErrNotFound)
		equal(t, <-e.lines, nil)
		equal(t, time.Since(started).Truncate(time.Second), 10*time.Second)
	})
}

func TestAnUnansweredCallIsRepeatedWithItsKey(t *testing.T) {
	for name, c := range map[string]struct {
		hosts, next string
		end         func(*exchange)
		seconds     int
	}{
		"closed": {"a b", "a", (*exchange).closeNormally, 0},
		"broken": {"a b", "b", func(e *exchange) { e.stream.Close() }, 0},
		"cut off": {"a b", "b", func(e *exchange) {
			io.WriteString(e.stream, "\x01\x17"+`{"id":1,"status":202}`+"\n{")
			e.stream.Close()
		}, 0},
		"silent":    {"a b", "b", func(*exchange) {}, 1},
		"timed out": {"a", "a", func(*exchange) {}, 15},
		"slow": {"a b", "b", func(e *exchange) {
			for e.body() == "ping" {
				e.stream.Write([]byte{0x8a, 0})
			}
		}, 5},
	} {
		t.Run(name, func(t *testing.T) {
			scenario(t, c.hosts, func(t *testing.T, n *network) {
				e, started := n.openRequestStream(), time.Now()
				done, call := n.startEnqueue(), e.readCall()

				c.end(e)

				again := n.expect("POST " + c.next + "/v1/queues/q/runs")
				again.reply(202, oneRun)
				must(t, (<-done).err)
				equal(t, again.Header.Get("Idempotency-Key"), call.Key)
				equal(t, int(time.Since(started).Seconds()), c.seconds)
			})
		})
	}
}

func TestARefusedRequestStreamIsTriedAgainLater(t *testing.T) {
	for status, pause := range map[int]time.Duration{426: 5 * time.Minute, 401: 5 * time.Second, 503: 5 * time.Second} {
		scenario(t, "a b", func(t *testing.T, n *network) {
			n.requestUpgrade().refuse(status, "code")

			time.Sleep(pause - time.Second)
			n.enqueuePlainly(4)
			time.Sleep(time.Second)
			n.enqueuePlainly(1)

			n.expect("GET a/v1/stream")
			equal(t, n.logged(), "")
		})
	}
}

func TestACustomRoundTripperSeesEachEnqueue(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.enqueuePlainly(10)

		equal(t, len(n.requests), 0)
	})
}

func TestAKeySequenceEndsWithAFailureOrAPause(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		first, second := n.enqueuePlainly(1), n.enqueuePlainly(1)
		n.startEnqueue()
		n.expect("POST a/v1/queues/q/runs").refuse(404, "not-found")
		afterFailure := n.enqueuePlainly(1)
		time.Sleep(11 * time.Second)
		afterPause := n.enqueuePlainly(1)

		const prefix = len("carillon-seq:") + 36
		equal(t, second, first[:prefix]+":2")
		equal(t, afterFailure[prefix:]+afterPause[prefix:], ":1:1")
		equal(t, len(map[string]bool{first: true, afterFailure: true, afterPause: true}), 3)
	})
}
