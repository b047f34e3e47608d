// Package carillontest tests producers and handlers without a server.
//
// Give the code under test the client of a [Cluster], and inspect what it enqueued with [Enqueued]. [Run] calls a
// handler with one payload, and [Drain] with everything that was enqueued.
package carillontest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"carillon.invalid/carillon"
)

// Cluster is an in-memory stand-in for a cluster. It records queues, jobs and enqueued runs, and supports waiting,
// cancelling, deduplication by key, follow-ups, checkpoints and selectors. It has no workers: unless it is
// [Cluster.Eager], runs stay as they are until [Drain] or [DrainRoutes] processes them. Schedules are stored but never
// fire. It is safe for concurrent use.
type Cluster struct {
	client     *carillon.Client
	middleware []carillon.Middleware

	mu   sync.Mutex
	jobs map[string]map[string]any
	runs []*storedRun
	byID map[string]*storedRun
	// The active run with each queue, type and deduplication key, and the run with each idempotency key.
	byKey     map[[3]string]*storedRun
	byRequest map[[2]string]*storedRun
	refusal   *carillon.Error
	// By queue and type, which is empty for the whole queue.
	paused map[[2]string]bool
	// By queue, and by key and type.
	schedules map[string]map[string]json.RawMessage
	batches   []*batch

	eagerRoutes []carillon.Route
	// See takeFresh.
	fresh []*storedRun
}

type storedRun struct {
	carillon.Run
	fields runFields
	output string
	// A handler is processing it.
	claimed    bool
	stop       context.CancelCauseFunc
	finished   chan struct{}
	checkpoint json.RawMessage
	// The batches that wait for it, and the batch whose follow-up it is.
	batches []*batch
	follows *carillon.EndedBatch
	// The end of its delay or snooze, or else its creation.
	dueAt time.Time
	// Its own, or that of its queue.
	priority int
	failures int
	// It was retried or discarded.
	settled bool
	// It retries a failure, which is open again if it is cancelled.
	repairs bool
	deleted bool
}

type runFields struct {
	Payload        json.RawMessage       `json:"payload"`
	Delay          string                `json:"delay"`
	At             time.Time             `json:"at"`
	Key            string                `json:"key"`
	KeyFor         string                `json:"key_for"`
	OnSameKey      carillon.KeyPolicy    `json:"on_same_key"`
	ConcurrencyKey string                `json:"concurrency_key"`
	Priority       int                   `json:"priority"`
	Inputs         map[string]string     `json:"inputs"`
	AttemptTimeout string                `json:"attempt_timeout"`
	Retries        *int                  `json:"retries"`
	Headers        map[string]string     `json:"headers"`
	Type           string                `json:"type"`
	Retry          *carillon.RetryPolicy `json:"retry"`
	StartWithin    string                `json:"start_within"`
	ExpiresIn      string                `json:"expires_in"`
	// The same fields as plain JSON values, for validation.
	sent map[string]any
}

func (f *runFields) UnmarshalJSON(data []byte) error {
	type plain runFields
	return errors.Join(json.Unmarshal(data, (*plain)(f)), json.Unmarshal(data, &f.sent))
}

// NewCluster returns an empty cluster, which needs no closing.
func NewCluster() *Cluster { return NewClusterWith() }

// NewClusterWith is like [NewCluster], with middleware that applies to its client and to [Drain].
func NewClusterWith(middleware ...carillon.Middleware) *Cluster {
	c := &Cluster{
		middleware: middleware,
		schedules:  map[string]map[string]json.RawMessage{},
		jobs:       map[string]map[string]any{},
		byID:       map[string]*storedRun{},
		byKey:      map[[3]string]*storedRun{},
		paused:     map[[2]string]bool{},
		byRequest:  map[[2]string]*storedRun{},
	}
	routes := http.NewServeMux()
	for pattern, handle := range map[string]func(*http.Request) any{
		"PUT /v1/queues/{name}":              c.putQueue,
		"POST /v1/jobs":                      c.putJob,
		"POST /v1/queues/{name}/runs":        c.enqueue,
		"POST /v1/jobs/{name}/run":           c.enqueueAlone,
		"POST /v1/jobs/{name}/runs":          c.enqueueBatch,
		"GET /v1/batches/{batch}/results":    c.batchResults,
		"GET /v1/runs/{id}":                  c.withRun(func(run *storedRun) any { return run.Run }),
		"GET /v1/runs/{id}/logs":             c.withRun(func(run *storedRun) any { return run.output }),
		"POST /v1/runs/{id}/stop":            c.withRun(c.cancel),
		"PUT /v1/queues/{name}/schedules":    c.putSchedules,
		"GET /v1/queues/{name}/schedules":    c.listSchedules,
		"DELETE /v1/queues/{name}/schedules": c.removeSchedule,
		"POST /v1/jobs/{name}/pause":         c.setPause(true),
		"POST /v1/jobs/{name}/resume":        c.setPause(false),
		"POST /v1/queues/{name}/purge":       c.purge,
		"GET /v1/runs/find":                  c.withSelection(c.find, "payloads"),
		"GET /v1/runs/page":                  c.withSelection(c.page, "payloads", "offset", "limit", "order"),
		"GET /v1/runs/count":                 c.withSelection(c.count, "by"),
		"POST /v1/runs/cancel":               c.act("cancel"),
		"POST /v1/runs/retry":                c.act("retry"),
		"POST /v1/runs/now":                  c.act("now"),
		"POST /v1/runs/discard":              c.act("discard"),
		"POST /v1/runs/delete":               c.act("delete"),
		"/":                                  unsupported,
	} {
		routes.Handle(pattern, c.serve(handle))
	}
	client, err := carillon.NewClient(carillon.Config{
		URLs:       []string{"http://carillontest.invalid"},
		Token:      "carillontest",
		HTTPClient: &http.Client{Transport: transport{routes}},
		RetryFor:   -1,
		Middleware: append([]carillon.Middleware{{Enqueue: c.enqueueEagerly}}, middleware...),
	})
	if err != nil {
		panic(err)
	}
	c.client = client
	return c
}

// Client returns a client whose requests go to this cluster. Its Work method fails: use [Drain].
func (c *Cluster) Client() *carillon.Client { return c.client }

// Job returns the fields, by their names in the API, that were set for a queue or job. It returns nil if neither
// OpenQueue nor PutJob was called for it.
func (c *Cluster) Job(name string) map[string]any {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.jobs[name])
}

// Refuse makes enqueueing fail with an error response, without retries, until it is called with nil. The error's
// Status selects its kind, such as 429 for [carillon.ErrOverloaded].
func (c *Cluster) Refuse(err *carillon.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refusal = err
}

type transport struct{ routes http.Handler }

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Body != nil {
		defer request.Body.Close()
	}
	recorder := httptest.NewRecorder()
	t.routes.ServeHTTP(recorder, request.Clone(request.Context()))
	if err := request.Context().Err(); err != nil {
		return nil, err
	}
	return recorder.Result(), nil
}

// serve calls handle with the lock held, once the run that the request waits for has finished.
func (c *Cluster) serve(handle func(*http.Request) any) http.HandlerFunc {
	respond := func(w http.ResponseWriter, request *http.Request) []*storedRun {
		c.mu.Lock()
		defer c.mu.Unlock()
		run := c.byID[request.PathValue("id")]
		if wait, err := time.ParseDuration(request.URL.Query().Get("wait")); run != nil && err == nil {
			// In eager mode, a handler can wait for a run that it has enqueued.
			if len(run.Attempts) == 0 {
				c.processWithRetries(request.Context(), run)
			}
			c.mu.Unlock()
			select {
			case <-run.finished:
			case <-request.Context().Done():
			case <-time.After(wait):
			}
			c.mu.Lock()
		}
		switch body := handle(request).(type) {
		case string:
			io.WriteString(w, body)
		case *carillon.Error:
			w.WriteHeader(body.Status)
			json.NewEncoder(w).Encode(body)
		default:
			json.NewEncoder(w).Encode(body)
		}
		return c.takeFresh()
	}
	return func(w http.ResponseWriter, request *http.Request) {
		fresh := respond(w, request)
		// Several calls can share an enqueue request, so each processes its own runs in enqueueEagerly.
		if len(fresh) == 0 || request.Pattern == "POST /v1/queues/{name}/runs" {
			return
		}
		// A loop of handlers that is cut short here leaves its last run pending.
		c.eagerly(request.Context(), func(context.Context) []*storedRun { return fresh })
	}
}

func invalid(format string, args ...any) *carillon.Error {
	return &carillon.Error{Status: http.StatusBadRequest, Code: "invalid", Detail: fmt.Sprintf(format, args...)}
}

func unsupported(request *http.Request) any {
	return invalid("carillontest does not support %s %s", request.Method, request.URL.Path)
}

func (c *Cluster) putQueue(request *http.Request) any {
	name := request.PathValue("name")
	fields := maps.Clone(c.jobs[name])
	if err := json.NewDecoder(request.Body).Decode(&fields); err != nil {
		return invalid("%v", err)
	}
	if problem := c.validate("queue", name, fields); problem != nil {
		return problem
	}
	c.jobs[name] = fields
	return fields
}

func (c *Cluster) putJob(request *http.Request) any {
	var fields map[string]any
	err := json.NewDecoder(request.Body).Decode(&fields)
	name, hasName := fields["name"].(string)
	if err != nil || !hasName {
		return invalid("the job has no name")
	}
	if problem := c.validate("job", name, fields); problem != nil {
		return problem
	}
	c.jobs[name] = fields
	return fields
}

func (c *Cluster) enqueueAlone(request *http.Request) any {
	key := [2]string{request.PathValue("name"), request.Header.Get("Idempotency-Key")}
	repeated := true
	if c.byRequest[key] == nil {
		var fields runFields
		if err := json.NewDecoder(request.Body).Decode(&fields); err != nil {
			return invalid("%v", err)
		}
		if problem := c.check(key[0], fields); problem != nil {
			return problem
		}
		c.byRequest[key], repeated = c.add(key[0], fields)
	}
	return map[string]any{"run": map[string]any{"id": c.byRequest[key].ID}, "repeated": repeated}
}

func (c *Cluster) enqueue(request *http.Request) any {
	var body struct{ Runs []runFields }
	if err := json.NewDecoder(request.Body).Decode(&body); err != nil {
		return invalid("%v", err)
	}
	outcomes, _ := c.addAll(request.PathValue("name"), body.Runs)
	return map[string]any{"runs": outcomes}
}

func (c *Cluster) addAll(queue string, runs []runFields) (outcomes []map[string]any, accepted []*storedRun) {
	for _, fields := range runs {
		if problem := c.check(queue, fields); problem != nil {
			outcomes = append(outcomes, map[string]any{"problem": problem})
		} else {
			run, repeated := c.add(queue, fields)
			outcomes, accepted = append(outcomes, map[string]any{"id": run.ID, "repeated": repeated}), append(accepted, run)
		}
	}
	return outcomes, accepted
}

// check applies the server's rules that do not depend on the job.
func (c *Cluster) check(queue string, fields runFields) *carillon.Error {
	if c.refusal != nil {
		return c.refusal
	}
	return c.validate("run", queue, fields.sent)
}

func (c *Cluster) add(queue string, fields runFields) (run *storedRun, repeated bool) {
	key := [3]string{queue, fields.Type, fields.Key}
	if same := c.byKey[key]; same != nil {
		switch fields.OnSameKey {
		case carillon.Replace:
			c.cancel(same)
		case carillon.Update, carillon.Postpone:
			if same.claimed {
				break
			}
			if fields.OnSameKey == carillon.Update {
				fields.Delay, fields.At = same.fields.Delay, same.fields.At
			}
			if fields.Headers == nil {
				fields.Headers = same.Headers
			}
			fields.Retry = cmp.Or(fields.Retry, same.fields.Retry)
			fields.StartWithin = cmp.Or(fields.StartWithin, same.fields.StartWithin)
			fields.ExpiresIn = cmp.Or(fields.ExpiresIn, same.fields.ExpiresIn)
			same.fields, same.Payload, same.Headers = fields, fields.Payload, fields.Headers
			same.priority = cmp.Or(fields.Priority, same.priority)
			if fields.OnSameKey == carillon.Postpone {
				same.dueAt, _ = c.timingOf(queue, fields, time.Now())
			}
			return same, true
		default:
			return same, true
		}
	}
	run = &storedRun{fields: fields, finished: make(chan struct{})}
	run.ID, run.Job, run.Payload = fmt.Sprintf("run-%d", len(c.runs)+1), queue, fields.Payload
	run.Headers, run.Type = fields.Headers, fields.Type
	run.State, run.CreatedAt = carillon.StatePending, time.Now()
	if run.dueAt, run.priority = c.timingOf(queue, fields, run.CreatedAt); run.dueAt.After(run.CreatedAt) {
		run.State = carillon.StateDelayed
	}
	c.runs, c.fresh, c.byID[run.ID] = append(c.runs, run), append(c.fresh, run), run
	if fields.Key != "" {
		c.byKey[key] = run
	}
	return run, false
}

func (c *Cluster) withRun(handle func(*storedRun) any) func(*http.Request) any {
	return func(request *http.Request) any {
		id := request.PathValue("id")
		if run := c.byID[id]; run != nil {
			return handle(run)
		}
		return &carillon.Error{Status: http.StatusNotFound, Code: "not-found", Detail: "there is no run " + id}
	}
}

func (c *Cluster) cancel(run *storedRun) any {
	outcome, state := carillon.CancelOutcomeCancelled, carillon.StateCancelled
	if run.State.Finished() {
		outcome, state = carillon.CancelOutcomeAlreadyFinished, run.State
	} else if run.claimed {
		outcome, state = carillon.CancelOutcomeStopping, run.State
		run.stop(carillon.ErrStopped)
	}
	c.finish(run, carillon.StateCancelled)
	return map[string]any{"cancel_outcome": outcome, "run": map[string]any{"id": run.ID, "state": state}}
}

func (c *Cluster) finish(run *storedRun, state carillon.State) {
	if run.State.Finished() {
		return
	}
	run.State, run.FinishedAt = state, time.Now()
	if key := [3]string{run.Job, run.Type, run.fields.Key}; c.byKey[key] == run {
		delete(c.byKey, key)
	}
	close(run.finished)
	for _, b := range run.batches {
		c.endBatch(b)
	}
}

// duration returns 0 for an option that is not set.
func duration(text string) time.Duration {
	parsed, _ := time.ParseDuration(text)
	return parsed
}
