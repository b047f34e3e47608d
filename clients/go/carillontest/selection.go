package carillontest

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"carillon.invalid/carillon"
)

const (
	sampleMax = 10
	offsetMax = 100_000
	limitMax  = 1000
)

// selection is one request with a selector. It is answered in one step.
type selection struct {
	// The query without the selector.
	options map[string]string
	// Whether the selector has any field.
	filters bool
	phases  []string
	// Oldest first.
	runs   []*storedRun
	behind map[*storedRun]bool
}

// withSelection separates the named options from the selector.
func (c *Cluster) withSelection(handle func(selection) any, options ...string) func(*http.Request) any {
	return func(request *http.Request) any {
		query, s := request.URL.Query(), selection{options: map[string]string{}, behind: c.behindKeys()}
		query.Del("consistent")
		for _, name := range options {
			s.options[name] = query.Get(name)
			query.Del(name)
		}
		var problem *carillon.Error
		if s.runs, problem = c.selectRuns(query); problem != nil {
			return problem
		}
		s.filters, s.phases = len(query) > 0, splitList(strings.ToLower(query.Get("phase")))
		return handle(s)
	}
}

func (s selection) list(runs []*storedRun) []carillon.Run {
	items := []carillon.Run{}
	for _, run := range runs {
		items = append(items, run.listed(s.options["payloads"] == "true", s.behind[run]))
	}
	return items
}

func (c *Cluster) find(s selection) any {
	if slices.Equal(s.phases, []string{"waiting"}) {
		s.sortByQueue()
	} else {
		slices.Reverse(s.runs)
		slices.SortStableFunc(s.runs, func(a, b *storedRun) int { return cmp.Compare(a.Job, b.Job) })
	}
	return map[string]any{"items": s.list(s.runs), "scanned": len(c.byID)}
}

func (c *Cluster) page(s selection) any {
	offset, err := strconv.Atoi(cmp.Or(s.options["offset"], "0"))
	if err != nil || offset < 0 || offset > offsetMax {
		return invalid("offset: %q is not allowed; allowed: a whole number from 0 to %d", s.options["offset"], offsetMax)
	}
	limit, err := strconv.Atoi(cmp.Or(s.options["limit"], "100"))
	if err != nil || limit < 1 || limit > limitMax {
		return invalid("limit: %q is not allowed; allowed: a whole number from 1 to %d", s.options["limit"], limitMax)
	}
	switch order := s.options["order"]; order {
	case "", "queue":
		s.sortByQueue()
	case "newest":
		slices.Reverse(s.runs)
	case "oldest":
	default:
		return invalid("order: %q is not allowed; allowed: queue, newest or oldest", order)
	}
	total := len(s.runs)
	return map[string]any{"items": s.list(s.runs[min(offset, total):min(offset+limit, total)]), "total": total}
}

// behindKeys returns the runs that wait for an earlier one with their concurrency key.
func (c *Cluster) behindKeys() map[*storedRun]bool {
	held, behind := map[[2]string]bool{}, map[*storedRun]bool{}
	for _, run := range c.runs {
		if key := [2]string{run.Job, run.fields.ConcurrencyKey}; key[1] != "" && !run.State.Finished() && run.phase() != "delayed" {
			behind[run], held[key] = held[key], true
		}
	}
	return behind
}

func (s selection) sortByQueue() {
	runs, ranks, stages := s.runs, map[*storedRun]int{}, map[*storedRun]int{}
	for _, run := range runs {
		stages[run] = cmp.Or(map[string]int{"running": 1, "waiting": 2, "delayed": 3, "retrying": 3}[run.phase()], 4)
		if ranks[run] = -run.priority; s.behind[run] {
			ranks[run] = 1
		}
	}
	slices.SortStableFunc(runs, func(a, b *storedRun) int {
		if stages[a] == 2 && stages[b] == 2 {
			return cmp.Or(cmp.Compare(a.Job, b.Job), ranks[a]-ranks[b], a.dueAt.Compare(b.dueAt))
		}
		if stages[a] == 3 && stages[b] == 3 {
			return a.dueAt.Compare(b.dueAt)
		}
		return cmp.Or(stages[a]-stages[b], b.FinishedAt.Compare(a.FinishedAt))
	})
}

func (c *Cluster) count(s selection) any {
	total := carillon.RunCount{Count: len(s.runs), Scanned: len(c.byID)}
	if s.options["by"] == "" {
		return total
	}
	read, problem := c.readerOf(s.options["by"])
	if problem != nil {
		return problem
	}
	groups := map[string]carillon.RunGroup{}
	for _, run := range s.runs {
		group := groups[read(run)]
		group.Value, group.Count, group.FailedAttempts = read(run), group.Count+1, group.FailedAttempts+run.failures
		groups[group.Value] = group
	}
	// The client sorts them.
	total.Groups = slices.Collect(maps.Values(groups))
	return total
}

func (c *Cluster) act(action string) func(*http.Request) any {
	return c.withSelection(func(s selection) any {
		if !s.filters && s.options["all"] != "true" {
			return invalid("select runs with a filter such as job, phase or header, or set all to true")
		}
		selected := len(s.runs)
		matched := slices.DeleteFunc(s.runs, func(run *storedRun) bool { return !appliesTo(action, run, s.phases) })
		switch action {
		case "cancel":
			slices.Reverse(matched)
		case "now":
			slices.SortStableFunc(matched, func(a, b *storedRun) int { return a.dueAt.Compare(b.dueAt) })
		}
		accepted, because := c.withoutConflicts(action, matched)
		response := map[string]any{"matched": len(matched), "scanned": len(c.byID), "skipped_because": because}
		if because != "" {
			response["skipped"] = map[string]int{"conflict": len(matched) - len(accepted)}
		}
		if action == "delete" {
			response["active_runs"] = selected - len(matched)
			response["open_failures"] = len(slices.DeleteFunc(slices.Clone(accepted), func(run *storedRun) bool { return !run.isOwed() }))
		}
		if s.options["preview"] == "true" {
			response["sample"] = s.list(accepted[:min(len(accepted), sampleMax)])
			return response
		}
		if response["changed"] = len(accepted); action != "delete" {
			response["sample"] = s.list(matched[:min(len(matched), sampleMax)])
		}
		for _, run := range accepted {
			c.change(action, run, s.options["as_scheduled"] == "true")
		}
		return response
	}, "all", "preview", "as_scheduled")
}

func appliesTo(action string, run *storedRun, phases []string) bool {
	switch {
	case action == "cancel" || action == "delete":
		return run.State.Finished() == (action == "delete")
	case action == "now":
		return run.phase() == "delayed" || run.phase() == "retrying"
	case action == "retry" && run.State == carillon.StateCancelled && slices.Contains(phases, "cancelled"):
		return !run.settled
	}
	return run.isOwed() && (run.State == carillon.StateFailed || slices.Contains(phases, "owed"))
}

// withoutConflicts also returns the reason for the first run that the action must skip.
func (c *Cluster) withoutConflicts(action string, matched []*storedRun) (accepted []*storedRun, because string) {
	keyOf := func(run *storedRun) [3]string { return [3]string{run.Job, run.Type, run.fields.Key} }
	held := map[[3]string]bool{}
	for _, run := range c.byKey {
		held[keyOf(run)] = true
	}
	isUnfinished := func(b *batch) bool { return !b.ended || b.followUp != nil && !b.followUp.State.Finished() }
	for _, run := range matched {
		switch {
		case action == "delete" && slices.ContainsFunc(run.batches, isUnfinished):
			because = cmp.Or(because, "an unfinished batch needs run "+run.ID)
		case action == "retry" && run.fields.Key != "" && held[keyOf(run)]:
			because = cmp.Or(because, fmt.Sprintf("another run holds the key '%s'", run.fields.Key))
		default:
			accepted, held[keyOf(run)] = append(accepted, run), true
		}
	}
	return accepted, because
}

func (c *Cluster) change(action string, run *storedRun, asScheduled bool) {
	switch action {
	case "cancel":
		c.cancel(run)
	case "discard":
		run.settled = true
	case "delete":
		run.deleted, run.Payload, run.Attempts = true, nil, nil
		delete(c.byID, run.ID)
	case "now":
		run.dueAt, run.State = time.Now(), carillon.StatePending
		c.fresh = append(c.fresh, run)
	case "retry":
		fields := run.fields
		fields.Delay, fields.At = "", time.Time{}
		retry, _ := c.add(run.Job, fields)
		retry.dueAt, retry.State, retry.repairs = retry.CreatedAt, carillon.StatePending, run.isOwed()
		if asScheduled && len(run.Attempts) == 0 && run.dueAt.After(retry.dueAt) {
			retry.dueAt, retry.State = run.dueAt, carillon.StateDelayed
		}
		run.settled = true
	}
}
