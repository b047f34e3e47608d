package main

import (
	"context"
	"encoding/json"
	"fmt"

	"carillon.invalid/carillon"
)

func manageQueue(ctx context.Context, c command) (any, error) {
	queue := carillon.NewQueue[json.RawMessage, json.RawMessage](client, c.Queue)
	switch c.Verb {
	case "counts":
		return queue.Counts(ctx)
	case "failures":
		return queue.Failures(ctx, nil)
	case "pause":
		return nil, queue.Pause(ctx, carillon.Pause{Reason: c.Options["reason"]})
	case "resume":
		return nil, queue.Resume(ctx)
	case "purge":
		return queue.Purge(ctx, carillon.PurgeOptions{Only: c.Options["only"]})
	case "retry":
		total, err := queue.Runs(c.Options).Retry(ctx, carillon.BulkOptions{})
		return total.Changed, err
	case "batch_results":
		results := []any{}
		for item, err := range queue.BatchResults(ctx, c.Options["batch"]) {
			if err != nil {
				return nil, err
			}
			results = append(results, item.Result)
		}
		return results, nil
	}
	return nil, fmt.Errorf("unknown verb %q", c.Verb)
}
