package carillon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

const (
	// The minimum time between the writes of buffered saves.
	checkpointInterval = 5 * time.Second
	// Not Config.RetryFor, which a web application may have set too short for a failover.
	checkpointRetryFor = 5 * time.Minute
)

// checkpoints writes the checkpoints of one attempt. Servers ignore a save that a later one has overtaken, so its
// requests need no order.
type checkpoints struct {
	client *Client
	task   *assignment
	warn   func(kind, message string)
	// Ends with the worker.
	ctx context.Context

	mu     sync.Mutex
	latest savedCheckpoint
	// The highest seq that a server has stored.
	durable   int64
	writtenAt time.Time
	// Not nil while a buffered write is waiting or in flight.
	cancelWrite context.CancelFunc
	// Why nothing more can be saved, or nil.
	ended error
}

type savedCheckpoint struct {
	Execution  string          `json:"execution"`
	Fence      int64           `json:"fence"`
	Seq        int64           `json:"seq"`
	Checkpoint json.RawMessage `json:"checkpoint"`
}

// set makes a value the latest checkpoint.
func (c *checkpoints) set(value any) (savedCheckpoint, error) {
	encoded, err := attempt.EncodeCheckpoint(value)
	if err != nil {
		return savedCheckpoint{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.latest = savedCheckpoint{c.task.Execution, c.task.Fence, c.latest.Seq + 1, encoded}
	}
	return c.latest, c.ended
}

func (c *checkpoints) save(value any) error {
	if _, err := c.set(value); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.scheduleWrite()
	return nil
}

func (c *checkpoints) saveAndWait(ctx context.Context, value any) error {
	saved, err := c.set(value)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.ctx, cancel)()
	return c.write(ctx, saved)
}

// scheduleWrite is called with mu held.
func (c *checkpoints) scheduleWrite() {
	if c.cancelWrite != nil || c.ended != nil {
		return
	}
	ctx, cancel := context.WithCancel(c.ctx)
	c.cancelWrite = cancel
	delay := time.Until(c.writtenAt.Add(checkpointInterval))
	go func() {
		defer cancel()
		if !sleep(ctx, delay) {
			return
		}
		seq := c.flush(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.cancelWrite = nil; c.latest.Seq > seq {
			c.scheduleWrite()
		}
	}()
}

// flush writes the latest checkpoint unless it is durable, and returns its seq. A failure is a warning.
func (c *checkpoints) flush(ctx context.Context) int64 {
	c.mu.Lock()
	latest, isPending := c.latest, c.latest.Seq > c.durable && c.ended == nil
	c.mu.Unlock()
	if !isPending {
		return latest.Seq
	}
	if err := c.write(ctx, latest); err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		c.warn("checkpoint", fmt.Sprintf("the checkpoint was not saved: %v", err))
	}
	return latest.Seq
}

// flushWithin is like flush, with a time limit.
func (c *checkpoints) flushWithin(limit time.Duration) {
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	c.flush(ctx)
}

func (c *checkpoints) write(ctx context.Context, saved savedCheckpoint) error {
	c.mu.Lock()
	c.writtenAt = time.Now()
	c.mu.Unlock()
	_, err := c.client.retry(ctx, request{
		method: http.MethodPost, path: "/v1/work/checkpoint", body: mustMarshal(saved),
		retryFor: checkpointRetryFor, wantsObject: true,
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		c.durable = max(c.durable, saved.Seq)
	} else if refusal := (*Error)(nil); errors.As(err, &refusal) && refusal.Reason == errAttemptEnded.Reason {
		c.ended = err
	}
	if c.durable >= saved.Seq {
		return nil
	}
	return err
}

var errAttemptEnded = &Error{
	Status: http.StatusConflict, Code: "conflict", Reason: "attempt-ended",
	Detail: "the attempt has ended, so it cannot save a checkpoint",
}

// close drops a pending save, and refuses later ones.
func (c *checkpoints) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended = errAttemptEnded; c.cancelWrite != nil {
		c.cancelWrite()
	}
}
