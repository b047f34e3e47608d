package carillon

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// longPoll is short so that a dead server is noticed soon.
const longPoll = 10 * time.Second

// State is the state of a run.
type State string

// The states of a run.
const (
	StateDelayed         State = "delayed"
	StatePending         State = "pending"
	StateRunning         State = "running"
	StateSucceeded       State = "succeeded"
	StatePartiallyFailed State = "partially-failed"
	StateFailed          State = "failed"
	StateCancelled       State = "cancelled"
	StateMissed          State = "missed"
)

// Finished reports whether the state is final. An unknown state is, so that no caller waits forever.
func (s State) Finished() bool { return s != StateDelayed && s != StatePending && s != StateRunning }

// Run is one run of a job, with its attempts.
type Run struct {
	ID    string `json:"id"`
	Job   string `json:"job"`
	State State  `json:"state"`
	// Phase is "delayed", "waiting", "running", "retrying" or the final state.
	Phase string `json:"phase"`
	// Reason says why the run is waiting or how it ended. It may be empty.
	Reason    string            `json:"reason"`
	Payload   json.RawMessage   `json:"payload"`
	Headers   map[string]string `json:"headers"`
	CreatedAt time.Time         `json:"created_at"`
	// FinishedAt is zero while the run is active.
	FinishedAt time.Time `json:"finished_at"`
	Attempts   []Attempt `json:"executions"`
	// Type is the type of the run, or empty.
	Type string `json:"type"`
	// Result is set only in a list with payloads, and only if it has at most 64 KiB.
	Result json.RawMessage `json:"result,omitzero"`
	// ErrorLine is set only in a list: the line of output that explains a failure.
	ErrorLine string `json:"error_line"`
	// Output is set only in a list with payloads: the last 4 KiB that an unsuccessful run has logged.
	Output string `json:"output"`
}

// Attempt is one execution of a run.
type Attempt struct {
	ID string `json:"id"`
	// Node is the name of the node or worker.
	Node string `json:"node_name"`
	// Outcome is "succeeded", "failed", "timed-out", "lost" and so on, or empty while the attempt is running.
	Outcome string `json:"outcome"`
	Reason  string `json:"reason"`
	// ReasonCode classifies Reason, such as "time-limit".
	ReasonCode string `json:"reason_code"`
	// ExitCode is the exit code of a process or the status of an HTTP response, if there is one.
	ExitCode int             `json:"exit_code"`
	Result   json.RawMessage `json:"result"`
	// ResultOmitted reports that Result is null only because it was too large or not JSON. Reason says why.
	ResultOmitted bool      `json:"result_omitted"`
	StartedAt     time.Time `json:"started_at"`
	FinishedAt    time.Time `json:"finished_at"`
	// Progress is the latest report of a running attempt, or nil.
	Progress *Progress `json:"progress"`
}

// Progress is a handler's progress report.
type Progress struct {
	Percent int    `json:"percent"`
	Text    string `json:"text"`
}

// GetRun returns a run in its current state.
func (c *Client) GetRun(ctx context.Context, id string) (*Run, error) {
	return c.getRun(ctx, id, 0)
}

// WaitRun waits until a run has finished, including its retries. A failed run is not an error here: check its State.
// If the context ends first, the run continues.
func (c *Client) WaitRun(ctx context.Context, id string) (*Run, error) {
	for {
		run, err := c.getRun(ctx, id, longPoll)
		if err != nil || run.State.Finished() {
			return run, err
		}
	}
}

func (c *Client) getRun(ctx context.Context, id string, wait time.Duration) (*Run, error) {
	query := "?consistent=true"
	if wait > 0 {
		query = "?wait=" + formatDuration(wait)
	}
	reply, err := c.callRun(ctx, id, request{method: http.MethodGet, path: query, wait: wait})
	if err != nil {
		return nil, err
	}
	run := &Run{}
	if err := reply.decode(run); err != nil {
		return nil, err
	}
	return run, nil
}

// Output returns what the attempts of a run have logged or printed so far.
func (c *Client) Output(ctx context.Context, id string) (string, error) {
	reply, err := c.callRun(ctx, id, request{method: http.MethodGet, path: "/logs"})
	if err != nil {
		return "", err
	}
	return string(reply.body), nil
}

// CancelOutcome is what [Client.Cancel] did.
type CancelOutcome string

const (
	// CancelOutcomeCancelled means that no attempt was running, and none will start.
	CancelOutcomeCancelled CancelOutcome = "cancelled"
	// CancelOutcomeStopping means that the running attempt is told to stop.
	CancelOutcomeStopping CancelOutcome = "stopping"
	// CancelOutcomeAlreadyFinished means that nothing has changed.
	CancelOutcomeAlreadyFinished CancelOutcome = "already-finished"
)

// CancelResult is the result of [Client.Cancel].
type CancelResult struct {
	Outcome CancelOutcome
	// State is the state of the run after the call.
	State State
}

// Cancel cancels a run, and returns without waiting for a running attempt to stop.
func (c *Client) Cancel(ctx context.Context, id string) (CancelResult, error) {
	reply, err := c.callRun(ctx, id, request{method: http.MethodPost, path: "/stop?wait=false"})
	if err != nil {
		return CancelResult{}, err
	}
	var answer struct {
		Outcome CancelOutcome `json:"cancel_outcome"`
		Run     struct {
			State State `json:"state"`
		} `json:"run"`
	}
	err = reply.decode(&answer)
	return CancelResult{answer.Outcome, answer.Run.State}, err
}

// callRun sends a request whose path is relative to a run.
func (c *Client) callRun(ctx context.Context, id string, call request) (*response, error) {
	path, err := resourcePath("runs", id)
	if err != nil {
		return nil, err
	}
	call.path = path + call.path
	return c.retry(ctx, call)
}
