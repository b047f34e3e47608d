package main

import (
	"context"

	"carillon.invalid/carillon"
)

func selectRuns(ctx context.Context, c command) (any, error) {
	selection := client.Runs(c.Selector)
	switch c.Verb {
	case "find":
		ids := []string{}
		for run, err := range selection.Find(ctx) {
			if err != nil {
				return nil, err
			}
			ids = append(ids, run.ID)
		}
		return ids, nil
	case "payloads":
		found := []any{}
		for run, err := range selection.FindWithPayloads(ctx) {
			if err != nil {
				return nil, err
			}
			found = append(found, []any{run.Payload, run.Headers["tenant"]})
		}
		return found, nil
	case "page":
		page, err := selection.Page(ctx, carillon.PageOptions{Offset: 1, Limit: 2})
		found := []any{page.Total}
		for _, run := range page.Items {
			found = append(found, run.ID)
		}
		return found, err
	case "rows":
		page, err := selection.Page(ctx, carillon.PageOptions{Offset: c.Offset, Limit: c.Limit, Order: c.Order, Payloads: true})
		found := []any{page.Total}
		for _, run := range page.Items {
			found = append(found, []any{run.Type, run.State, run.Phase, run.Payload})
		}
		return found, err
	case "groups":
		total, err := selection.Count(ctx, carillon.CountOptions{By: c.By})
		groups := []any{}
		for _, group := range total.Groups {
			groups = append(groups, []any{group.Value, group.Count, group.FailedAttempts})
		}
		return groups, err
	case "count":
		total, err := selection.Count(ctx, carillon.CountOptions{By: c.By})
		if err != nil {
			return nil, err
		}
		return []any{total.Count, total.Groups[0].Value, total.Groups[0].Count}, nil
	}
	act := map[string]func(context.Context, carillon.BulkOptions) (carillon.BulkResult, error){
		"cancel": selection.Cancel, "retry": selection.Retry, "now": selection.RunNow, "discard": selection.Discard,
		"delete": selection.Delete,
	}[c.Verb]
	var last carillon.BulkResult
	total, err := act(ctx, carillon.BulkOptions{Preview: c.Preview, AsScheduled: c.AsScheduled, OnProgress: func(r carillon.BulkResult) { last = r }})
	if c.Verb == "delete" {
		return []int{total.Matched, total.Changed, len(total.Sample), total.OpenFailures, total.ActiveRuns}, err
	}
	return object{"matched": total.Matched, "changed": total.Changed, "sampled": len(total.Sample), "progress": last.Matched}, err
}
