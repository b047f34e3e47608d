package carillon

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

func TestWhatAWorkerShortensIsReportedOnce(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)

		for range 2 {
			r.task.Progress(140, strings.Repeat("x", 201))
		}
		end := r.finish(RetryExactly(25*time.Hour, errors.New("busy")))

		equal(t, []any{end.Retry, end.Exact, *end.Progress}, []any{"86400000ms", true, Progress{100, strings.Repeat("x", 200)}})
		for _, warning := range []string{"progress 140 is reported as 100", "text is shortened", "delay of 25h0m0s is shortened"} {
			equal(t, []int{strings.Count(end.Output, warning), strings.Count(n.logged(), warning)}, []int{1, 1})
		}
	})
}

func TestDroppedOutputLeavesAMark(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		r := startRemote(n, nil)

		r.task.Logf("%s", strings.Repeat("x", 600_000))

		contains(t, r.finish(nil).Output[:100], droppedNote)
		contains(t, n.logged(), droppedNote)
	})
}

func TestOutputThatIsDroppedInTransitLeavesAMarkIfItIsNotAcknowledged(t *testing.T) {
	for acknowledged, isMarked := range []bool{true, false} {
		var output outputBuffer
		output.write(make([]byte, 2*outputBytesMax))
		output.markSent(1, 2*outputBytesMax)
		output.write([]byte("x"))

		output.acknowledge(int64(acknowledged))
		output.rewind()

		equal(t, strings.Contains(string(output.data), droppedNote), isMarked)
	}
}

func TestOnlyRealLossesAreRefused(t *testing.T) {
	type hidden struct{ id int }
	type mixed struct {
		Empty   struct{}
		At      time.Time
		Ignored hidden `json:"-"`
		private hidden
	}
	loss := func(value any) string {
		if _, err := attempt.MarshalLossless(value); err != nil {
			return err.Error()
		}
		return ""
	}

	contains(t, loss(object{"cause": []error{errors.New("lost")}}), "errors.errorString")
	contains(t, loss(&struct{ Name string }{"a\xff"}), "not valid UTF-8")
	for _, value := range []any{mixed{At: time.Now(), Ignored: hidden{1}, private: hidden{1}}, `{} \ufffd`, "\ufffd", json.RawMessage("{}"), object{"a": nil, "b": object{}}} {
		equal(t, loss(value), "")
	}
}
