package carillon

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"carillon.invalid/carillon/internal/attempt"
)

// typesLevel is the feature level of types, run policies and checkpoints. Older servers would ignore their fields.
const typesLevel = attempt.FeatureLevel

// clusterLevel remembers that the cluster has reached typesLevel. A lower level is read again, because it can rise.
type clusterLevel struct {
	reached atomic.Bool

	mu sync.Mutex
	// The request in flight, or nil.
	read *levelRead
}

type levelRead struct {
	done chan struct{}
	err  error
	// The context of the caller that sent the request has ended.
	abandoned bool
}

// requireLevel fails unless the cluster supports an option. It does nothing if the option is empty.
func (c *Client) requireLevel(ctx context.Context, option string) error {
	if option == "" {
		return nil
	}
	return c.levelError(option, c.readLevel(ctx))
}

// levelError returns the error of an option, given the error of readLevel.
func (c *Client) levelError(option string, readErr error) error {
	if option == "" || c.level.reached.Load() {
		return nil
	}
	if readErr != nil {
		return readErr
	}
	return olderClusterError(option)
}

func olderClusterError(option string) *Error {
	detail := fmt.Sprintf("%s needs feature level %d: upgrade the cluster to 0.17", option, typesLevel)
	return &Error{Status: http.StatusConflict, Code: "conflict", Reason: "upgrade-pending", Detail: detail}
}

// readLevel updates c.level. Concurrent callers share a request.
func (c *Client) readLevel(ctx context.Context) error {
	for !c.level.reached.Load() {
		c.level.mu.Lock()
		read, isShared := c.level.read, c.level.read != nil
		if !isShared {
			read = &levelRead{done: make(chan struct{})}
			c.level.read = read
		}
		c.level.mu.Unlock()
		if !isShared {
			return c.sendLevelRead(ctx, read)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-read.done:
			if !read.abandoned {
				return read.err
			}
		}
	}
	return nil
}

func (c *Client) sendLevelRead(ctx context.Context, read *levelRead) error {
	var cluster struct {
		Level int `json:"feature_level"`
	}
	reply, err := c.retry(ctx, request{method: http.MethodGet, path: "/v1/cluster"})
	if err == nil {
		err = reply.decode(&cluster)
	}
	if cluster.Level >= typesLevel {
		c.level.reached.Store(true)
	}
	c.level.mu.Lock()
	defer c.level.mu.Unlock()
	c.level.read, read.err, read.abandoned = nil, err, ctx.Err() != nil
	close(read.done)
	return err
}

// newerRunOption returns the name of an option that needs typesLevel, or "" if there is none.
func newerRunOption(runType string, retry *RetryPolicy, hasStartWithin bool) string {
	switch {
	case runType != "":
		return "type"
	case retry != nil:
		return "retry"
	case hasStartWithin:
		return "start_within"
	}
	return ""
}
