package carillontest

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
)

// setPause pauses or resumes a queue, or one of its types. A fake has no timers, so a pause lasts until it is resumed.
func (c *Cluster) setPause(paused bool) func(*http.Request) any {
	return func(request *http.Request) any {
		held := slices.DeleteFunc(slices.Clone(c.runs), func(run *storedRun) bool { return !c.isPaused(run) })
		c.paused[[2]string{request.PathValue("name"), request.URL.Query().Get("type")}] = paused
		for _, run := range held {
			if !c.isPaused(run) && !run.State.Finished() && len(run.Attempts) == 0 {
				c.fresh = append(c.fresh, run)
			}
		}
		return map[string]any{}
	}
}

func (c *Cluster) isPaused(run *storedRun) bool {
	return c.paused[[2]string{run.Job, ""}] || c.paused[[2]string{run.Job, run.Type}]
}

// purge cancels the backlog by a selector.
func (c *Cluster) purge(request *http.Request) any {
	given := request.URL.Query()
	query := url.Values{"job": {request.PathValue("name")}, "phase": {cmp.Or(given.Get("only"), "waiting,delayed,retrying")}}
	if given.Has("type") {
		query.Set("type", given.Get("type"))
	}
	selecting := request.Clone(request.Context())
	selecting.URL.RawQuery = query.Encode()
	response := c.act("cancel")(selecting)
	if totals, ok := response.(map[string]any); ok {
		return map[string]any{"runs": totals["changed"]}
	}
	return response
}
