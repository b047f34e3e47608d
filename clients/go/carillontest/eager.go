package carillontest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"carillon.invalid/carillon"
)

const eagerRunsMax = 10_000

// eagerCall holds the runs of the outermost call, and of the handlers that it calls. The cluster's lock guards it.
type eagerCall struct {
	due []*storedRun
	// A goroutine can outlive its handler with this call in its context, and must then run its own enqueues.
	ended bool
}

type eagerKey struct{ cluster *Cluster }

// Eager makes each enqueue call the run's handler, with the caller's context, before it returns. Delays are skipped,
// and a failed attempt is repeated at once if the run or its queue sets retries. A failure is not an error of the
// enqueue: get it with Wait. Follow-ups, and runs that a handler enqueues with its context, are processed after that
// handler. Runs without a route stay as they are.
//
// It replaces earlier routes, so without any it ends eager mode. It fails if [carillon.Client.Work] would refuse them.
func (c *Cluster) Eager(routes ...carillon.Route) error {
	if len(routes) > 0 {
		if err := c.checkRoutes(routes); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.eagerRoutes = slices.Clone(routes)
	return nil
}

// enqueueEagerly is the outermost middleware, because concurrent calls share one request.
func (c *Cluster) enqueueEagerly(
	ctx context.Context, requests []*carillon.EnqueueRequest, next carillon.EnqueueFunc,
) (ids []string, err error) {
	loopErr := c.eagerly(ctx, func(ctx context.Context) (runs []*storedRun) {
		ids, err = next(ctx, requests)
		c.mu.Lock()
		defer c.mu.Unlock()
		for _, id := range ids {
			if run := c.byID[id]; run != nil && len(run.Attempts) == 0 {
				runs = append(runs, run)
			}
		}
		return runs
	})
	if err == nil {
		err = loopErr
	}
	return ids, err
}

// eagerly processes the runs that work returns, or leaves them to an enclosing call.
func (c *Cluster) eagerly(ctx context.Context, work func(context.Context) []*storedRun) error {
	call, _ := ctx.Value(eagerKey{c}).(*eagerCall)
	c.mu.Lock()
	isEager, isOutermost := len(c.eagerRoutes) > 0, call == nil || call.ended
	c.mu.Unlock()
	if !isEager {
		work(ctx)
		return nil
	}
	if isOutermost {
		call = &eagerCall{}
		ctx = context.WithValue(ctx, eagerKey{c}, call)
	}
	runs := work(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	if call.due = append(call.due, runs...); !isOutermost {
		return nil
	}
	defer func() { call.ended = true }()
	limit := len(call.due) + eagerRunsMax
	for index := 0; index < len(call.due) && ctx.Err() == nil; index++ {
		if index >= limit {
			return fmt.Errorf("carillontest: handlers have enqueued %d runs during one eager call: "+
				"test a handler that enqueues itself with Run", eagerRunsMax)
		}
		c.processWithRetries(ctx, call.due[index])
		call.due = append(call.due, c.takeFresh()...)
	}
	return nil
}

// processWithRetries needs the lock, as process does.
func (c *Cluster) processWithRetries(ctx context.Context, run *storedRun) {
	for ctx.Err() == nil {
		_, called := process[json.RawMessage](ctx, c, c.eagerRoutes, run, c.retriesOf(run))
		if !called || run.State != carillon.StatePending {
			return
		}
	}
}

// retriesOf counts only the retries that the run or its queue sets.
func (c *Cluster) retriesOf(run *storedRun) int {
	var retries any
	var outcomes []any
	for _, fields := range []map[string]any{run.fields.sent, c.jobs[run.Job]} {
		if policy, _ := fields["retry"].(map[string]any); outcomes == nil {
			outcomes, _ = policy["on"].([]any)
		}
		retries = cmp.Or(retries, fields["retries"])
	}
	if count, isSet := retries.(float64); isSet && (outcomes == nil || slices.Contains(outcomes, "failed")) {
		return int(count)
	}
	return 0
}

// takeFresh returns the runs that were added or woken since the last call.
func (c *Cluster) takeFresh() []*storedRun {
	fresh := c.fresh
	c.fresh = nil
	return fresh
}
