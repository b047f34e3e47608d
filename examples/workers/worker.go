// A Carillon worker library for Go. Copy this file into your project; resize.go shows how to use it.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	outputMax = 100_000
	resultMax = 65_536
	// Started attempts to remember for deduplication. A response delayed by this many attempts has expired.
	knownMax = 10_000
	// How long output is buffered before it is sent.
	together      = 500 * time.Millisecond
	answerTimeout = 15 * time.Second
	// Shorter timeout while a leased attempt is running, to leave time to try another server.
	answerTimeoutAnxious = 3500 * time.Millisecond
)

// Failure fails an attempt. Set Retry to false to prevent retries, or to a delay such as "5m".
type Failure struct {
	Reason string
	Retry  any
}

func (failure Failure) Error() string { return failure.Reason }

// Snooze ends an attempt without using up a retry. The run starts again after the delay, as in Snooze("5m").
type Snooze string

func (Snooze) Error() string { return "snoozed" }

// Run is an attempt assigned to this worker.
type Run struct {
	worker  *Worker
	stop    context.CancelFunc
	isAgain bool
	news    said
}

// said is the update that the next request reports for a run.
type said struct {
	Execution string    `json:"execution"`
	Output    string    `json:"output,omitempty"`
	Progress  *progress `json:"progress,omitempty"`
	Ended     bool      `json:"ended,omitempty"`
	Result    any       `json:"result,omitempty"`
	Error     string    `json:"error,omitempty"`
	Retry     any       `json:"retry,omitempty"`
	Snooze    Snooze    `json:"snooze,omitempty"`
}

type progress struct {
	Percent int    `json:"percent"`
	Text    string `json:"text"`
}

// Execution returns the attempt's id.
func (run *Run) Execution() string { return run.news.Execution }

// Log appends a line to the run's output.
func (run *Run) Log(text string) {
	run.worker.lock.Lock()
	defer run.worker.lock.Unlock()
	run.print(text + "\n")
	run.worker.tellLater()
}

// print buffers output, keeping only its tail because servers reject requests over 1 MiB.
func (run *Run) print(text string) {
	run.news.Output += text
	if extra := len(run.news.Output) - outputMax; extra > 0 {
		run.news.Output = run.news.Output[extra:]
	}
}

// Progress reports progress from 0 to 100, with a description.
func (run *Run) Progress(percent int, text string) {
	run.worker.lock.Lock()
	defer run.worker.lock.Unlock()
	run.news.Progress = &progress{percent, text}
	run.worker.tellLater()
}

// Work handles one attempt. Its return value becomes the run's result.
type Work func(ctx context.Context, input json.RawMessage, run *Run) (any, error)

type Worker struct {
	id, job string
	slots   int
	work    Work
	lock    sync.Mutex
	place   string
	runs    map[string]*Run
	known   map[string]bool
	begun   []string
	silence *time.Timer
	// Timer that sends buffered output; nil if there is none.
	later     *time.Timer
	isLeaving bool
	// Wakes the goroutine that sends updates.
	hasNews chan struct{}
}

type answer struct {
	Place string `json:"place"`
	Start []struct {
		Execution string          `json:"execution"`
		Input     json.RawMessage `json:"input"`
		Again     bool            `json:"again"`
	} `json:"start"`
	Stop    []string `json:"stop"`
	Done    []string `json:"done"`
	ValidMs int      `json:"valid_ms"`
}

func (worker *Worker) Serve() {
	go worker.tell()
	for !worker.isOver() {
		worker.tellSoon()
		worker.say("10s", false)
	}
	worker.say("0s", false)
}

func (worker *Worker) tellSoon() {
	select {
	case worker.hasNews <- struct{}{}:
	default:
	}
}

// tellLater schedules an update after a short delay, so that output lines are batched.
func (worker *Worker) tellLater() {
	if worker.later == nil {
		worker.later = time.AfterFunc(together, worker.tellSoon)
	}
}

// tell sends updates one at a time, so that a result never overtakes its output.
func (worker *Worker) tell() {
	for range worker.hasNews {
		for isTold := false; !isTold; {
			isTold = worker.say("2s", true)
		}
	}
}

func (worker *Worker) isOver() bool {
	worker.lock.Lock()
	defer worker.lock.Unlock()
	return worker.isLeaving && len(worker.runs) == 0
}

// Leave stops accepting work. Serve returns once all running attempts have finished and been acknowledged.
func (worker *Worker) Leave() {
	worker.lock.Lock()
	worker.isLeaving = true
	worker.lock.Unlock()
	worker.say("0s", false)
}

// say reports the worker's runs, optionally with their updates, and applies the response. It returns false on failure.
func (worker *Worker) say(wait string, withNews bool) bool {
	worker.lock.Lock()
	sentAt := time.Now()
	runs := []said{}
	hasNews, hasEnd := false, false
	timeout := answerTimeout
	if withNews && worker.later != nil {
		worker.later.Stop()
		worker.later = nil
	}
	for _, run := range worker.runs {
		if run.isAgain {
			timeout = answerTimeoutAnxious
		}
		if !withNews {
			runs = append(runs, said{Execution: run.news.Execution})
			continue
		}
		runs = append(runs, run.news)
		hasEnd = hasEnd || run.news.Ended
		hasNews = hasNews || hasEnd || run.news.Output != "" || run.news.Progress != nil
		run.news.Output, run.news.Progress = "", nil
	}
	if withNews && !hasNews {
		worker.lock.Unlock()
		return true
	}
	if withNews && !hasEnd {
		wait = "0s"
	}
	call := map[string]any{
		"worker": worker.id, "jobs": []string{worker.job}, "name": "go", "slots": worker.slots,
		"runs": runs, "leaving": worker.isLeaving, "wait": wait,
	}
	if worker.place != "" {
		call["place"] = worker.place
	}
	worker.lock.Unlock()

	heard, err := ask(call, timeout)

	worker.lock.Lock()
	defer worker.lock.Unlock()
	if err == nil {
		worker.hear(heard, sentAt.Add(time.Duration(heard.ValidMs)*time.Millisecond))
		return true
	}
	fmt.Fprintln(os.Stderr, "goes on without an answer:", err)
	for _, told := range runs {
		if run := worker.runs[told.Execution]; run != nil {
			later := run.news.Output
			run.news.Output = told.Output
			run.print(later)
			if run.news.Progress == nil {
				run.news.Progress = told.Progress
			}
		}
	}
	worker.lock.Unlock()
	time.Sleep(500 * time.Millisecond)
	worker.lock.Lock()
	return false
}

// stopAgain runs when the lease expires, even during a request, and cancels the attempts that are retried elsewhere.
func (worker *Worker) stopAgain() {
	worker.lock.Lock()
	defer worker.lock.Unlock()
	for _, run := range worker.runs {
		if run.isAgain {
			run.stop()
		}
	}
}

func (worker *Worker) hear(heard answer, validUntil time.Time) {
	worker.place = heard.Place
	for _, execution := range heard.Done {
		delete(worker.runs, execution)
	}
	for _, execution := range heard.Stop {
		if run := worker.runs[execution]; run != nil {
			run.stop()
		}
	}
	if time.Now().After(validUntil) {
		return
	}
	if worker.silence != nil {
		worker.silence.Stop()
	}
	worker.silence = time.AfterFunc(time.Until(validUntil), worker.stopAgain)
	for _, task := range heard.Start {
		// The same attempt may be delivered twice.
		if worker.known[task.Execution] {
			continue
		}
		ctx, stop := context.WithCancel(context.Background())
		run := &Run{worker: worker, stop: stop, isAgain: task.Again, news: said{Execution: task.Execution}}
		worker.known[task.Execution] = true
		worker.begun = append(worker.begun, task.Execution)
		if len(worker.begun) > knownMax {
			delete(worker.known, worker.begun[0])
			worker.begun = worker.begun[1:]
		}
		worker.runs[task.Execution] = run
		go worker.do(ctx, task.Input, run)
	}
}

func (worker *Worker) do(ctx context.Context, input json.RawMessage, run *Run) {
	result, err := worker.work(ctx, input, run)
	worker.lock.Lock()
	// Drop a result that cannot be sent, rather than fail the attempt and have the work repeated.
	data, broken := json.Marshal(result)
	if broken == nil && len(data) > resultMax {
		broken = fmt.Errorf("it has %d bytes", len(data))
	}
	if broken != nil {
		run.print("the result is left out: " + broken.Error() + "\n")
		data = []byte("null")
	}
	run.news.Ended, run.news.Result = true, json.RawMessage(data)
	if err != nil {
		run.news.Error = err.Error()
	}
	if failure, ok := err.(Failure); ok {
		run.news.Retry = failure.Retry
	}
	run.news.Snooze, _ = err.(Snooze)
	worker.lock.Unlock()
	worker.tellSoon()
}

// Ask sends a worker request and returns the response status and body. ask_by_nats.go replaces it.
var Ask = askByHTTP

func ask(call any, timeout time.Duration) (heard answer, err error) {
	data, err := json.Marshal(call)
	if err != nil {
		return heard, err
	}
	status, text, err := Ask(data, timeout)
	if err != nil {
		return heard, err
	}
	if status == 429 || status >= 500 {
		return heard, fmt.Errorf("%s", text)
	}
	if status >= 300 {
		// A permanent error: retrying would not help.
		fmt.Fprintf(os.Stderr, "%s\n", text)
		os.Exit(1)
	}
	return heard, json.Unmarshal(text, &heard)
}

func askByHTTP(call []byte, timeout time.Duration) (status int, answer []byte, err error) {
	url := strings.TrimRight(variable("CARILLON_URL", "http://127.0.0.1:8080"), "/") + "/v1/work"
	request, err := http.NewRequest("POST", url, bytes.NewReader(call))
	if err != nil {
		return 0, nil, err
	}
	if token := os.Getenv("CARILLON_TOKEN"); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	client := http.Client{Timeout: timeout}
	response, err := client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	answer, err = io.ReadAll(response.Body)
	return response.StatusCode, answer, err
}

func variable(name, standard string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return standard
}

// NewWorker returns a worker for a job. It runs up to slots attempts concurrently.
func NewWorker(job string, slots int, work Work) *Worker {
	id := make([]byte, 16)
	rand.Read(id)
	return &Worker{
		id: fmt.Sprintf("%x", id), job: job, slots: slots, work: work,
		runs: map[string]*Run{}, known: map[string]bool{}, hasNews: make(chan struct{}, 1),
	}
}
