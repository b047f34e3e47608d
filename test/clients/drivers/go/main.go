// The conformance driver for the Go library; test/clients/README.md specifies it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

type object = map[string]any

type command struct {
	ID      int64  `json:"id"`
	Op      string `json:"op"`
	Queue   string `json:"queue"`
	Retries *int   `json:"retries"`
	LeaseMs int    `json:"lease_ms"`
	Job     struct{ Name, Schedule, Executor string }
	// A run to enqueue, or an ID.
	Run           json.RawMessage   `json:"run"`
	Runs          []run             `json:"runs"`
	Slots         int               `json:"slots"`
	Tags          map[string]string `json:"tags"`
	TimeoutMs     *int              `json:"timeout_ms"`
	DeadlineMs    int               `json:"deadline_ms"`
	Pool          []carillon.Route
	Schedule      carillon.Schedule[json.RawMessage]
	Schedules     []carillon.Schedule[json.RawMessage]
	Key, Prefix   string
	Selector      map[string]string
	Options       map[string]string
	Fields        object
	FollowUp      *carillon.FollowUp `json:"follow_up"`
	Verb, By      string
	Preview       bool
	Offset, Limit int
	Order         string
	AsScheduled   bool `json:"as_scheduled"`
	Type          string
	Types         []string
	Defaults      run
}

type run struct {
	Payload        json.RawMessage       `json:"payload"`
	Priority       *int                  `json:"priority"`
	DelayMs        *int                  `json:"delay_ms"`
	Key            string                `json:"key"`
	TimeoutMs      *int                  `json:"timeout_ms"`
	Retries        *int                  `json:"retries"`
	Headers        map[string]string     `json:"headers"`
	RequestID      string                `json:"request_id"`
	ConcurrencyKey string                `json:"concurrency_key"`
	Type           string                `json:"type"`
	Retry          *carillon.RetryPolicy `json:"retry"`
	StartWithinMs  *int                  `json:"start_within_ms"`
	ExpiresInMs    *int                  `json:"expires_in_ms"`
}

func (r run) options() []carillon.Option {
	options := []carillon.Option{carillon.Key(r.Key), carillon.RequestID(r.RequestID), carillon.Headers(r.Headers)}
	options = append(options, carillon.ConcurrencyKey(r.ConcurrencyKey))
	if r.DelayMs != nil {
		options = append(options, carillon.Delay(milliseconds(*r.DelayMs)))
	}
	if r.TimeoutMs != nil {
		options = append(options, carillon.AttemptTimeout(milliseconds(*r.TimeoutMs)))
	}
	if r.Priority != nil {
		options = append(options, carillon.Priority(*r.Priority))
	}
	if r.Retries != nil {
		options = append(options, carillon.Retries(*r.Retries))
	}
	if r.Type != "" {
		options = append(options, carillon.OfType(r.Type))
	}
	if r.Retry != nil {
		options = append(options, carillon.Retry(*r.Retry))
	}
	if r.StartWithinMs != nil {
		options = append(options, carillon.StartWithin(milliseconds(*r.StartWithinMs)))
	}
	if r.ExpiresInMs != nil {
		options = append(options, carillon.ExpiresIn(milliseconds(*r.ExpiresInMs)))
	}
	return options
}

func milliseconds(count int) time.Duration { return time.Duration(count) * time.Millisecond }

type worker struct {
	*carillon.Worker
	shutDown, abort context.CancelFunc
	ended           chan struct{}
}

func (w *worker) close(timeoutMs *int) {
	w.shutDown()
	if timeoutMs != nil {
		time.AfterFunc(milliseconds(*timeoutMs), w.abort)
	}
	<-w.ended
}

var (
	client *carillon.Client
	fake   *carillontest.Cluster
	// The routes of a fake's worker, by queue.
	fakeRoutes sync.Map
	workers    sync.Map
	output     sync.Mutex

	released, release = context.WithCancel(context.Background())
)

func emit(line object) {
	output.Lock()
	defer output.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
		log.Fatal(err)
	}
}

// warnings turns the library's log records into events.
type warnings struct{}

func (warnings) Write(line []byte) (int, error) {
	emit(object{"event": "warning", "message": string(line)})
	return len(line), nil
}

func main() {
	logger := slog.New(slog.NewTextHandler(warnings{}, &slog.HandlerOptions{Level: slog.LevelWarn}))
	config := carillon.Config{Logger: logger}
	for name := range strings.FieldsSeq(os.Getenv("MIDDLEWARE")) {
		config.Middleware = append(config.Middleware, observer(name))
	}
	var err error
	if os.Getenv("FAKE") != "" {
		fake = carillontest.NewCluster()
		client = fake.Client()
	} else if client, err = carillon.Connect(context.Background(), config); err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var c command
		if err := input.Decode(&c); err != nil {
			log.Fatal(err)
		}
		go func() {
			line := response(execute(context.Background(), c))
			line["id"] = c.ID
			emit(line)
		}()
	}
	for _, w := range workers.Range {
		w.(*worker).close(new(int))
	}
}

func response(value any, err error) object {
	if err != nil {
		return object{"error": describe(err)}
	}
	return object{"value": value}
}

func describe(err error) object {
	var problem *carillon.Error
	var failed *carillon.RunError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return object{"code": "deadline", "message": err.Error()}
	case errors.As(err, &failed):
		return object{"code": "run-failed", "state": failed.Run.State, "message": err.Error()}
	case errors.As(err, new(*carillon.ResultOmittedError)):
		return object{"code": "result-omitted", "message": err.Error()}
	case errors.As(err, &problem):
		return object{"code": problem.Code, "message": err.Error()}
	}
	return object{"code": "other", "message": err.Error()}
}

func execute(ctx context.Context, c command) (any, error) {
	queue := carillon.NewQueue[json.RawMessage, json.RawMessage](client, c.Queue)
	var id string
	switch c.Op {
	case "queue":
		if c.Fields != nil {
			_, err := carillon.OpenQueue[any, any](ctx, client, c.Queue, &carillon.QueueOptions{Fields: c.Fields})
			return nil, err
		}
		options := &carillon.QueueOptions{Lease: milliseconds(c.LeaseMs)}
		if c.Retries != nil {
			if options.Retries = *c.Retries; options.Retries == 0 {
				options.Retries = carillon.NoRetries
			}
		}
		_, err := carillon.OpenQueue[any, any](ctx, client, c.Queue, options)
		return nil, err
	case "put_job":
		return nil, client.PutJob(ctx, carillon.Job{Name: c.Job.Name, Schedule: c.Job.Schedule, Executor: c.Job.Executor})
	case "enqueue":
		var r run
		if err := json.Unmarshal(c.Run, &r); err != nil {
			return nil, err
		}
		if c.DeadlineMs > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, milliseconds(c.DeadlineMs))
			defer cancel()
		}
		if c.Type != "" {
			return carillon.NewType[json.RawMessage, any](c.Queue, c.Type, c.Defaults.options()...).Enqueue(ctx, client, r.Payload, r.options()...)
		}
		return queue.Enqueue(ctx, r.Payload, r.options()...)
	case "enqueue_each":
		responses := make([]object, len(c.Runs))
		var calls sync.WaitGroup
		for index, r := range c.Runs {
			calls.Go(func() { responses[index] = response(queue.Enqueue(ctx, r.Payload, r.options()...)) })
		}
		calls.Wait()
		return responses, nil
	case "enqueue_many":
		var items []carillon.Item[json.RawMessage]
		for _, r := range c.Runs {
			items = append(items, carillon.Item[json.RawMessage]{Payload: r.Payload, Options: r.options()})
		}
		if c.FollowUp != nil {
			return queue.EnqueueManyThen(ctx, items, *c.FollowUp)
		}
		return queue.EnqueueMany(ctx, items)
	case "result":
		if err := json.Unmarshal(c.Run, &id); err != nil {
			return nil, err
		}
		return queue.Wait(ctx, id)
	case "cancel":
		if err := json.Unmarshal(c.Run, &id); err != nil {
			return nil, err
		}
		result, err := queue.Cancel(ctx, id)
		return object{"outcome": result.Outcome, "state": result.State}, err
	case "schedule":
		return queue.Schedule(ctx, c.Schedule)
	case "schedule_many":
		return queue.ScheduleMany(ctx, c.Schedules)
	case "schedules":
		listed := []object{}
		for s, err := range queue.Schedules(ctx, c.Prefix) {
			if err != nil {
				return nil, err
			}
			listed = append(listed, object{"key": s.Key, "schedule": s.Schedule, "timezone": s.Timezone, "payload": s.Payload})
		}
		return listed, nil
	case "unschedule":
		return queue.Unschedule(ctx, c.Key)
	case "manage":
		return manageQueue(ctx, c)
	case "runs":
		return selectRuns(ctx, c)
	case "drain":
		if found, isFake := fakeRoutes.Load(c.Queue); isFake {
			_, err := carillontest.DrainRoutes(ctx, fake, found.([]carillon.Route)...)
			return nil, err
		}
	case "work":
		if fake != nil {
			fakeRoutes.Store(c.Queue, routes(c))
			return nil, nil
		}
		return nil, startWorker(ctx, c)
	case "set_slots":
		w, _ := workers.Load(c.Queue)
		return nil, w.(*worker).SetSlots(ctx, c.Slots)
	case "close":
		if w, found := workers.Load(c.Queue); found {
			w.(*worker).close(c.TimeoutMs)
		}
	case "release":
		release()
	default:
		return nil, fmt.Errorf("unknown op %q", c.Op)
	}
	return nil, nil
}

func startWorker(ctx context.Context, c command) error {
	w := &worker{ended: make(chan struct{})}
	ctx, w.shutDown = context.WithCancel(ctx)
	aborted, abort := context.WithCancel(context.Background())
	w.abort = abort
	options := &carillon.WorkOptions{Slots: c.Slots, Tags: c.Tags, ShutdownTimeout: time.Hour, Abort: aborted.Done()}
	var err error
	if w.Worker, err = client.NewWorker(routes(c), options); err != nil {
		return err
	}
	workers.Store(c.Queue, w)
	go func() {
		defer close(w.ended)
		emit(object{"event": "ended", "queue": c.Queue, "error": describe(w.Work(ctx))})
	}()
	return nil
}

func routes(c command) []carillon.Route {
	routes := c.Pool
	for index := range routes {
		routes[index].Handler = handle
	}
	for _, name := range c.Types {
		routes = append(routes, carillon.NewType[json.RawMessage, any](c.Queue, name).Route(handle))
	}
	if routes == nil {
		routes = append(routes, carillon.NewQueue[json.RawMessage, any](client, c.Queue).Route(handle))
	}
	return routes
}
