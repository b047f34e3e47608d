package carillontest

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"carillon.invalid/carillon"
)

// The most bytes of a result and of output that a server lists.
const listedResultMax, listedOutputMax = 64 * 1024, 4 * 1024

var (
	phaseNames = []string{
		"delayed", "waiting", "running", "retrying", "succeeded", "failed", "partially-failed", "missed", "cancelled",
		"active", "finished", "owed",
	}
	serverFields = []string{"hour", "day", "batch", "node", "group"}
	runValues    = map[string]func(*storedRun) string{
		"job":             func(run *storedRun) string { return run.Job },
		"type":            func(run *storedRun) string { return run.Type },
		"phase":           (*storedRun).phase,
		"key":             func(run *storedRun) string { return run.fields.Key },
		"concurrency_key": func(run *storedRun) string { return run.fields.ConcurrencyKey },
		// No schedule of a fake enqueues a run.
		"schedule_key": func(*storedRun) string { return "" },
	}
)

func unsupportedField(what string) *carillon.Error {
	return invalid("carillontest does not support %s: test it against carillon dev", what)
}

func (r *storedRun) phase() string {
	switch {
	case r.State.Finished() || r.claimed:
		return string(r.State)
	case !r.dueAt.After(time.Now()):
		return "waiting"
	case len(r.Attempts) > 0:
		return "retrying"
	}
	return "delayed"
}

// isOwed reports whether the run is an open failure.
func (r *storedRun) isOwed() bool {
	return !r.settled && (r.State == carillon.StateFailed || r.State == carillon.StateCancelled && r.repairs)
}

// listed returns the run as a list shows it.
func (r *storedRun) listed(withPayload, isBehindKey bool) carillon.Run {
	run := r.Run
	run.Phase, run.Attempts = r.phase(), nil
	switch {
	case r.State.Finished() || r.claimed:
	case len(r.Attempts) > 0:
		run.State = carillon.StateRunning
	case isBehindKey || run.Phase == "delayed":
		run.State = carillon.StateDelayed
	default:
		run.State = carillon.StatePending
	}
	if !withPayload {
		run.Payload, run.Headers = nil, nil
	} else if run.State == carillon.StateFailed {
		run.Output = r.output[max(0, len(r.output)-listedOutputMax):]
	} else if count := len(r.Attempts); run.State == carillon.StateSucceeded && count > 0 {
		if result := r.Attempts[count-1].Result; len(result) <= listedResultMax && string(result) != "null" {
			run.Result = result
		}
	}
	return run
}

// selectRuns returns the runs that match, oldest first.
func (c *Cluster) selectRuns(selector url.Values) ([]*storedRun, *carillon.Error) {
	runs := slices.DeleteFunc(slices.Clone(c.runs), func(run *storedRun) bool { return run.deleted })
	for field := range selector {
		matches, problem := c.testOf(field, selector.Get(field))
		if problem != nil {
			return nil, problem
		}
		runs = slices.DeleteFunc(runs, func(run *storedRun) bool { return !matches(run) })
	}
	return runs, nil
}

func (c *Cluster) testOf(field, value string) (func(*storedRun) bool, *carillon.Error) {
	wanted := []string{value}
	switch {
	case value == "":
		return nil, invalid("%s is empty: give it a value, or omit it", field)
	case field == "run":
		return func(run *storedRun) bool { return run.ID == value }, nil
	case field == "phase":
		return phaseTest(splitList(strings.ToLower(value)))
	case slices.Contains([]string{"since", "until", "due_since", "due_until"}, field):
		return timeTest(field, value)
	case field == "type":
		wanted = splitList(value)
	case field == "header":
		name, text, _ := strings.Cut(value, "=")
		if name == "" || text == "" {
			return nil, invalid("header: %q is not allowed; allowed: name=value, such as tenant=acme", value)
		}
		field, wanted = "header:"+name, []string{text}
	case strings.HasPrefix(field, "metadata[") && strings.HasSuffix(field, "]"):
		field = "label:" + field[len("metadata["):len(field)-1]
	case runValues[field] == nil:
		return nil, unsupportedField("the selector field " + field)
	}
	read, problem := c.readerOf(field)
	return func(run *storedRun) bool { return slices.Contains(wanted, read(run)) }, problem
}

// readerOf returns what a count by this field groups by.
func (c *Cluster) readerOf(field string) (func(*storedRun) string, *carillon.Error) {
	switch kind, name, _ := strings.Cut(field, ":"); {
	case runValues[field] != nil:
		return runValues[field], nil
	case kind == "header" && name != "":
		return func(run *storedRun) string {
			for own, value := range run.Headers {
				if strings.EqualFold(own, name) {
					return value
				}
			}
			return ""
		}, nil
	case kind == "label" && name != "":
		return func(run *storedRun) string {
			labels, _ := c.jobs[run.Job]["metadata"].(map[string]any)
			value, _ := labels[name].(string)
			return value
		}, nil
	case slices.Contains(serverFields, field):
		return nil, unsupportedField("the field " + field)
	}
	return nil, invalid("by: %q is not allowed; allowed: a field of the selector, label:NAME or header:NAME", field)
}

func splitList(text string) (names []string) {
	for name := range strings.SplitSeq(text, ",") {
		names = append(names, strings.TrimSpace(name))
	}
	return names
}

func phaseTest(names []string) (func(*storedRun) bool, *carillon.Error) {
	for _, name := range names {
		if !slices.Contains(phaseNames, name) {
			return nil, invalid("phase: %q is not allowed; allowed: %s", name, strings.Join(phaseNames, ", "))
		}
	}
	return func(run *storedRun) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			ended := run.State.Finished()
			return name == run.phase() || name == "active" && !ended || name == "finished" && ended || name == "owed" && run.isOwed()
		})
	}, nil
}

var durationPart = regexp.MustCompile(`([0-9.]+)(ms|s|m|h|d|w)`)

// readDuration also accepts days and weeks, as a server does.
func readDuration(text string) (span time.Duration, isDuration bool) {
	for _, part := range durationPart.FindAllStringSubmatch(text, -1) {
		if hours := map[string]time.Duration{"d": 24, "w": 7 * 24}[part[2]]; hours > 0 {
			span += hours * duration(part[1]+"h")
		} else {
			span += duration(part[0])
		}
	}
	return span, text != "" && durationPart.ReplaceAllString(text, "") == ""
}

// timingOf returns the due time and the priority of a new run, for which its queue can have defaults.
func (c *Cluster) timingOf(queue string, fields runFields, now time.Time) (dueAt time.Time, priority int) {
	delay, _ := cmp.Or(fields.sent["delay"], c.jobs[queue]["delay"]).(string)
	level, _ := cmp.Or(fields.sent["priority"], c.jobs[queue]["priority"]).(float64)
	span, _ := readDuration(delay)
	if dueAt = cmp.Or(fields.At, now.Add(span)); dueAt.Before(now) {
		dueAt = now
	}
	return dueAt, int(level)
}

func timeTest(field, value string) (func(*storedRun) bool, *carillon.Error) {
	isDue := strings.HasPrefix(field, "due_")
	limit, err := time.Parse(time.RFC3339, value)
	if err != nil {
		span, isDuration := readDuration(value)
		if !isDuration && value != "now" {
			return nil, unsupportedField(field + " " + value + ", which is neither a duration nor RFC 3339")
		}
		if limit = time.Now().Add(-span); isDue {
			limit = time.Now().Add(span)
		}
	}
	return func(run *storedRun) bool {
		at := cmp.Or(run.FinishedAt, run.CreatedAt)
		if isDue {
			at = run.dueAt
		}
		order := cmp.Compare(at.UnixMilli(), limit.UnixMilli())
		return order == 0 || (order > 0) == strings.HasSuffix(field, "since")
	}, nil
}
