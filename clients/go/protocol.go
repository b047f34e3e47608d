package carillon

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

// This file has the messages of the worker protocol, which the stream and polling share.

const (
	reasonCharactersMax = 200
	causesMax           = 20
	// The limit of a snooze, and of a retry delay that a handler sets.
	delayMax = 24 * time.Hour
)

// workerIdentity is sent in every poll, and in the first line of a stream.
type workerIdentity struct {
	*pool
	Worker string            `json:"worker"`
	Name   string            `json:"name"`
	Tags   map[string]string `json:"tags,omitempty"`
	// The worker starts even if only some of its queues exist.
	Partial bool `json:"partial,omitempty"`
}

type workerCall struct {
	*workerIdentity
	// In a later line of a stream, only if it has changed.
	Slots int    `json:"slots,omitempty"`
	Seq   int64  `json:"seq,omitempty"`
	Place string `json:"place,omitempty"`
	Wait  string `json:"wait,omitempty"`
	// Encoded values of type report.
	Runs    []json.RawMessage `json:"runs"`
	Leaving bool              `json:"leaving,omitempty"`
}

// report is the update for one attempt.
type report struct {
	Execution string    `json:"execution"`
	Output    string    `json:"output,omitempty"`
	Progress  *Progress `json:"progress,omitempty"`
	Ended     bool      `json:"ended,omitempty"`
	*ending
}

type ending struct {
	Result        json.RawMessage `json:"result,omitempty"`
	ResultOmitted bool            `json:"result_omitted,omitempty"`
	Omission      string          `json:"omission,omitempty"`
	Error         string          `json:"error,omitempty"`
	// False, or a delay, which is a minimum unless Exact is set.
	Retry    any    `json:"retry,omitempty"`
	Exact    bool   `json:"exact,omitempty"`
	Snooze   string `json:"snooze,omitempty"`
	HandBack string `json:"hand_back,omitempty"`
}

type workerAnswer struct {
	Seq     int64        `json:"seq"`
	Place   string       `json:"place"`
	Start   []assignment `json:"start"`
	Stop    []string     `json:"stop"`
	Done    []string     `json:"done"`
	ValidMs int64        `json:"valid_ms"`
	Problem *Error       `json:"problem"`
	// Why each attempt in Stop must stop.
	StopReasons map[string]string `json:"stop_reasons"`
	// Why some queues are not served. Only answers without tasks have it.
	Unserved []string `json:"unserved"`
}

type assignment struct {
	Execution   string            `json:"execution"`
	Run         string            `json:"run"`
	Job         string            `json:"job"`
	Attempt     int               `json:"attempt"`
	Fence       int64             `json:"fence"`
	ScheduledAt time.Time         `json:"scheduled_at"`
	ScheduleKey string            `json:"schedule_key"`
	Input       json.RawMessage   `json:"input"`
	Parents     []Parent          `json:"parents"`
	Workflow    *Workflow         `json:"workflow"`
	Batch       *EndedBatch       `json:"batch"`
	Event       string            `json:"event"`
	Headers     map[string]string `json:"headers"`
	TimeoutMs   int64             `json:"timeout_ms"`
	Retries     int               `json:"retries"`
	LastAttempt bool              `json:"last_attempt"`
	Traceparent string            `json:"traceparent"`
	Type        string            `json:"type"`
	RetriesUsed int               `json:"retries_used"`
	Checkpoint  json.RawMessage   `json:"checkpoint"`
	EnqueuedMs  int64             `json:"enqueued_ms"`
	// The attempt is retried elsewhere if the worker is lost, so it must stop when its lease expires.
	Again bool `json:"again"`
	// Zero if the job has no lease.
	LeaseMs        int64 `json:"lease_ms"`
	MaxResultBytes int   `json:"max_result_bytes"`
}

func (a assignment) lease() time.Duration {
	return time.Duration(a.LeaseMs) * time.Millisecond
}

func handBack(why string) *ending {
	return &ending{HandBack: why}
}

// failure converts a handler's error, and returns the text to append to the attempt's output.
func failure(err error, leaseExpired bool, warn func(kind, message string)) (end *ending, output string) {
	var snooze *SnoozeError
	var permanent *PermanentError
	var later *RetryAfterError
	text := err.Error()
	end, output = &ending{Error: truncate(strings.Join(strings.Fields(text), " "), reasonCharactersMax)}, withCauses(err)
	if end.Error == "" {
		end.Error = "error"
	}
	limited := func(what string, delay time.Duration) string {
		if delay > delayMax {
			warn(what, fmt.Sprintf("the %s of %v is shortened to its limit of one day", what, delay))
		}
		return formatDuration(min(max(delay, 0), delayMax))
	}
	switch {
	case errors.As(err, &snooze):
		end.Snooze, output = limited("snooze", snooze.Delay), ""
	case errors.As(err, &permanent):
		end.Retry = false
	case errors.As(err, &later):
		end.Retry, end.Exact = limited("retry delay", later.Delay), later.Exact
	case leaseExpired:
		end = handBack("lease-expired")
	}
	if panicked, ok := errors.AsType[*PanicError](err); ok {
		output = fmt.Sprintf("%s\n%s", withCauses(err), panicked.Stack)
	}
	return end, output
}

// withCauses returns an error's text, and a line for each wrapped error that the text does not include.
func withCauses(err error) string {
	text, causes := err.Error()+"\n", []error{err}
	for index := 0; index < len(causes) && index <= causesMax; index++ {
		// Unlike a call of Error, Sprint tolerates a nil pointer.
		if cause := fmt.Sprint(causes[index]); causes[index] != nil && !strings.Contains(text, cause) {
			text += "caused by: " + cause + "\n"
		}
		switch wrapper := causes[index].(type) {
		case interface{ Unwrap() error }:
			causes = append(causes, wrapper.Unwrap())
		case interface{ Unwrap() []error }:
			causes = append(causes, wrapper.Unwrap()...)
		}
	}
	return text
}

func truncate(text string, characters int) string {
	for offset := range text {
		if characters == 0 {
			return text[:offset]
		}
		characters--
	}
	return text
}
