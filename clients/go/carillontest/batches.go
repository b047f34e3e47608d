package carillontest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"carillon.invalid/carillon"
)

// batch is the runs of one request that has a follow-up.
type batch struct {
	carillon.EndedBatch
	runs  []*storedRun
	then  followUp
	ended bool
	// Nil until the follow-up has been enqueued.
	followUp *storedRun
}

type followUp struct {
	Job    string
	OnlyIf carillon.State `json:"only_if"`
	fields runFields
}

func (f *followUp) UnmarshalJSON(data []byte) error {
	type plain followUp
	return errors.Join(json.Unmarshal(data, (*plain)(f)), json.Unmarshal(data, &f.fields))
}

func (c *Cluster) enqueueBatch(request *http.Request) any {
	var body struct {
		Runs []runFields
		Then followUp
	}
	if err := json.NewDecoder(request.Body).Decode(&body); err != nil {
		return invalid("%v", err)
	}
	if onlyIf := body.Then.OnlyIf; onlyIf != "" && onlyIf != carillon.StateSucceeded {
		return invalid("then.only_if: %q is not allowed; allowed: succeeded", onlyIf)
	}
	if problem := c.validate("run", body.Then.Job, body.Then.fields.sent); problem != nil {
		return problem
	}
	b := &batch{then: body.Then}
	b.ID, b.Queue = fmt.Sprintf("batch-%d", len(c.batches)+1), request.PathValue("name")
	outcomes, runs := c.addAll(b.Queue, body.Runs)
	b.runs, b.Runs, b.Refused = runs, len(runs), len(body.Runs)-len(runs)
	c.batches = append(c.batches, b)
	for _, run := range runs {
		run.batches = append(run.batches, b)
	}
	c.endBatch(b)
	return map[string]any{"batch": b.ID, "runs": outcomes}
}

// endBatch enqueues the follow-up if all runs have finished.
func (c *Cluster) endBatch(b *batch) {
	if b.ended || slices.ContainsFunc(b.runs, func(run *storedRun) bool { return !run.State.Finished() }) {
		return
	}
	b.ended = true
	counts := map[carillon.State]int{}
	for _, run := range b.runs {
		counts[run.State]++
	}
	b.Succeeded, b.Failed, b.Cancelled = counts[carillon.StateSucceeded], counts[carillon.StateFailed], counts[carillon.StateCancelled]
	if b.then.OnlyIf != "" && b.Succeeded < b.Runs+b.Refused {
		return
	}
	fields := b.then.fields
	if fields.Payload == nil {
		fields.Payload = json.RawMessage("null")
	}
	run, _ := c.add(b.then.Job, fields)
	run.follows, b.followUp = &b.EndedBatch, run
}

func (c *Cluster) batchResults(request *http.Request) any {
	id := request.PathValue("batch")
	index := slices.IndexFunc(c.batches, func(b *batch) bool { return b.ID == id })
	if index < 0 {
		return &carillon.Error{Status: http.StatusNotFound, Code: "not-found", Detail: "there is no batch " + id}
	}
	var items []carillon.BatchResult[json.RawMessage]
	for _, run := range c.batches[index].runs {
		item := carillon.BatchResult[json.RawMessage]{RunID: run.ID, State: run.State}
		if count := len(run.Attempts); count > 0 {
			item.Result = run.Attempts[count-1].Result
			if run.State != carillon.StateSucceeded {
				item.Error = run.Attempts[count-1].Reason
			}
			item.ResultOmitted = run.State == carillon.StateSucceeded && item.Result == nil
		}
		items = append(items, item)
	}
	return map[string]any{"items": items}
}
