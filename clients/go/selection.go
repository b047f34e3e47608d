package carillon

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

const (
	sampleMax       = 10
	pageSizeDefault = 100
)

// Selector selects the runs that match all of its fields: job, type, metadata[LABEL], phase, since, until,
// due_since, due_until, key, concurrency_key, schedule_key, header, run, batch, node, group and text.
// The fields type and phase take several values, separated by commas. Unknown fields and empty values are refused.
// It is a map because a struct could not tell an empty customer ID from "every customer".
type Selector map[string]string

// Selection finds, counts and repairs any number of runs, in short requests.
type Selection struct {
	client   *Client
	selector Selector
}

// PageOptions are the options of [Selection.Page].
type PageOptions struct {
	// Offset is the number of runs to skip, at most 100,000.
	Offset int
	// Limit is the size of the page, at most 1,000. Default: 100.
	Limit int
	// Order is "newest" or "oldest", by creation time. The default, "queue", lists running, waiting, delayed and then
	// finished runs.
	Order string
	// Payloads includes each run's whole payload and its headers.
	Payloads bool
}

// RunPage is the result of [Selection.Page].
type RunPage struct {
	Items []Run `json:"items"`
	// Total is the number of matching runs on all pages.
	Total int `json:"total"`
}

// CountOptions are the options of [Selection.Count].
type CountOptions struct {
	// By is the field to group by, such as "type", "concurrency_key", "node" or "header:tenant".
	By string
	// OnProgress is called after each request with the totals so far, without the groups.
	OnProgress func(RunCount)
}

// RunCount is the result of [Selection.Count].
type RunCount struct {
	Count   int `json:"count"`
	Scanned int `json:"scanned"`
	// Groups are sorted by size, largest first.
	Groups []RunGroup `json:"groups"`
	// SkippedPayloads counts the large or gathered payloads that a text selector did not search.
	SkippedPayloads int `json:"skipped_payloads"`
}

// RunGroup counts the runs that share a value.
type RunGroup struct {
	// Value is empty for the runs that have none.
	Value          string `json:"value"`
	Count          int    `json:"count"`
	FailedAttempts int    `json:"failed_attempts"`
	// Description is the error of an error group, or the tags of a worker.
	Description string `json:"description"`
}

// BulkOptions are the options of a bulk action.
type BulkOptions struct {
	// Preview counts and samples the runs, and changes nothing.
	Preview bool
	// All is required if the selector is empty.
	All bool
	// OnProgress is called after each request with the totals so far.
	OnProgress func(BulkResult)
	// AsScheduled makes Retry keep due times in the future, and the job's concurrency.
	AsScheduled bool
}

// BulkResult is the result of a bulk action. After an error it has the totals so far.
type BulkResult struct {
	// Matched counts the selected runs that the action applies to.
	Matched int `json:"matched"`
	Changed int `json:"changed"`
	Scanned int `json:"scanned"`
	// Skipped counts unchanged runs by reason.
	Skipped map[string]int `json:"skipped"`
	// SkippedBecause is the message of the first refusal.
	SkippedBecause string `json:"skipped_because"`
	// Sample has up to ten of the matched runs.
	Sample []Run `json:"sample"`
	// OpenFailures counts the deleted runs that were open failures. They can no longer be retried.
	OpenFailures int `json:"open_failures"`
	// PurgedRuns counts the deleted runs that a purge had cancelled. That can no longer be undone.
	PurgedRuns int `json:"purged_runs"`
	// ActiveRuns counts the selected runs that Delete has left, because they have not finished.
	ActiveRuns int `json:"active_runs"`
	// SkippedPayloads counts the large or gathered payloads that a text selector did not search.
	SkippedPayloads int `json:"skipped_payloads"`
}

// Runs returns a handle for the matching runs, without sending a request.
func (c *Client) Runs(selector Selector) *Selection {
	return &Selection{c, maps.Clone(selector)}
}

// Find iterates over the runs, without their payloads and attempts. A failed request ends the iteration with its error.
func (s *Selection) Find(ctx context.Context) iter.Seq2[Run, error] {
	return s.find(ctx, url.Values{"consistent": {"true"}})
}

// FindWithPayloads is like Find, but includes each run's whole payload and its headers.
func (s *Selection) FindWithPayloads(ctx context.Context) iter.Seq2[Run, error] {
	return s.find(ctx, url.Values{"consistent": {"true"}, "payloads": {"true"}})
}

func (s *Selection) find(ctx context.Context, query url.Values) iter.Seq2[Run, error] {
	return func(yield func(Run, error) bool) {
		err := s.scan(ctx, http.MethodGet, "find", maps.Clone(query), func(step scanStep) bool {
			for _, run := range step.Items {
				if !yield(run, nil) {
					return false
				}
			}
			return true
		})
		if err != nil {
			yield(Run{}, err)
		}
	}
}

// Page returns one numbered page of the runs, and their total, in a single request.
func (s *Selection) Page(ctx context.Context, options PageOptions) (page RunPage, err error) {
	query := url.Values{
		"consistent": {"true"},
		"offset":     {strconv.Itoa(options.Offset)},
		"limit":      {strconv.Itoa(cmp.Or(options.Limit, pageSizeDefault))},
		"order":      {cmp.Or(options.Order, "queue")},
		"payloads":   {strconv.FormatBool(options.Payloads)},
	}
	for field, value := range s.selector {
		query.Add(field, value)
	}
	err = s.client.Do(ctx, http.MethodGet, "/v1/runs/page?"+query.Encode(), nil, &page)
	return page, err
}

// Count counts the runs.
func (s *Selection) Count(ctx context.Context, options CountOptions) (RunCount, error) {
	query := url.Values{"consistent": {"true"}}
	if options.By != "" {
		query.Set("by", options.By)
	}
	var total RunCount
	groups := map[string]RunGroup{}
	err := s.scan(ctx, http.MethodGet, "count", query, func(step scanStep) bool {
		total.Count += step.Count
		total.Scanned += step.Scanned
		total.SkippedPayloads += step.SkippedPayloads
		for _, group := range step.Groups {
			earlier := groups[group.Value]
			group.Count += earlier.Count
			group.FailedAttempts += earlier.FailedAttempts
			group.Description = cmp.Or(group.Description, earlier.Description)
			groups[group.Value] = group
		}
		if options.OnProgress != nil {
			options.OnProgress(total)
		}
		return true
	})
	total.Groups = slices.SortedFunc(maps.Values(groups), func(a, b RunGroup) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Value, b.Value))
	})
	return total, err
}

// Cancel cancels the active runs, without waiting for running attempts to stop.
func (s *Selection) Cancel(ctx context.Context, options BulkOptions) (BulkResult, error) {
	return s.change(ctx, "cancel", options)
}

// Retry retries the failed runs, each at most once.
func (s *Selection) Retry(ctx context.Context, options BulkOptions) (BulkResult, error) {
	return s.change(ctx, "retry", options)
}

// RunNow ends the delay or backoff of the runs.
func (s *Selection) RunNow(ctx context.Context, options BulkOptions) (BulkResult, error) {
	return s.change(ctx, "now", options)
}

// Discard discards the kept failures, so that they are not retried.
func (s *Selection) Discard(ctx context.Context, options BulkOptions) (BulkResult, error) {
	return s.change(ctx, "discard", options)
}

// Delete deletes the finished runs, with their payloads, results, checkpoints and output. This cannot be undone.
func (s *Selection) Delete(ctx context.Context, options BulkOptions) (BulkResult, error) {
	return s.change(ctx, "delete", options)
}

func (s *Selection) change(ctx context.Context, action string, options BulkOptions) (BulkResult, error) {
	query := url.Values{}
	if options.Preview {
		query.Set("preview", "true")
	}
	if options.All {
		query.Set("all", "true")
	}
	if options.AsScheduled {
		query.Set("as_scheduled", "true")
	}
	total := BulkResult{Skipped: map[string]int{}}
	err := s.scan(ctx, http.MethodPost, action, query, func(step scanStep) bool {
		total.Matched += step.Matched
		total.Changed += step.Changed
		total.OpenFailures += step.OpenFailures
		total.PurgedRuns += step.PurgedRuns
		total.ActiveRuns += step.ActiveRuns
		total.Scanned += step.Scanned
		total.SkippedPayloads += step.SkippedPayloads
		total.SkippedBecause = cmp.Or(total.SkippedBecause, step.SkippedBecause)
		// OnProgress may have kept the previous map.
		total.Skipped = maps.Clone(total.Skipped)
		for reason, count := range step.Skipped {
			total.Skipped[reason] += count
		}
		total.Sample = append(total.Sample, step.Sample[:min(len(step.Sample), sampleMax-len(total.Sample))]...)
		if options.OnProgress != nil {
			options.OnProgress(total)
		}
		return true
	})
	return total, err
}

// scanStep has the response fields of all selector routes.
type scanStep struct {
	BulkResult
	Items  []Run
	Count  int
	Groups []RunGroup
	Next   string
}

// scan follows the cursor to the end, or until visit returns false.
func (s *Selection) scan(ctx context.Context, method, verb string, query url.Values, visit func(scanStep) bool) error {
	for field, value := range s.selector {
		query.Add(field, value)
	}
	for {
		var step scanStep
		if err := s.client.Do(ctx, method, "/v1/runs/"+verb+"?"+query.Encode(), nil, &step); err != nil {
			return err
		}
		if !visit(step) || step.Next == "" {
			return nil
		}
		query.Set("cursor", step.Next)
	}
}
