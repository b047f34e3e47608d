// A producer and worker on the Go library; application.ts describes the protocol.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"sync"

	"carillon.invalid/carillon"
)

type call struct {
	Queue          string
	Payloads       []any
	ConcurrencyKey string `json:"concurrency_key"`
}

func handle(_ context.Context, task *carillon.Task[any]) (string, error) {
	report := map[string]any{
		"job": task.Queue, "run": task.RunID, "attempt": task.Attempt, "fence": task.Fence, "payload": task.Payload,
	}
	if task.Workflow != nil {
		report["inputs"] = task.Workflow.Inputs
	}
	if len(task.Parents) > 0 {
		report["parent"] = task.Parents[0]
	}
	response, err := http.Post(os.Args[1], "application/json", bytes.NewReader(must(json.Marshal(report))))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	result, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", errors.New("planned failure")
	}
	return string(result), err
}

func enqueue(client *carillon.Client, request call, payload any) map[string]string {
	var options []carillon.Option
	if request.ConcurrencyKey != "" {
		options = append(options, carillon.ConcurrencyKey(request.ConcurrencyKey))
	}
	id, err := carillon.NewQueue[any, string](client, request.Queue).Enqueue(context.Background(), payload, options...)
	if err == nil {
		return map[string]string{"id": id}
	}
	problem := &carillon.Error{}
	errors.As(err, &problem)
	return map[string]string{"code": problem.Code, "error": err.Error()}
}

func main() {
	client := must(carillon.NewClient(carillon.Config{}))
	var routes []carillon.Route
	for _, name := range os.Args[3:] {
		routes = append(routes, carillon.NewQueue[any, string](client, name).Route(handle).Weighted(1))
	}
	options := &carillon.WorkOptions{Slots: must(strconv.Atoi(os.Args[2]))}
	go func() { log.Fatal(client.Work(context.Background(), routes, options)) }()
	for input := json.NewDecoder(os.Stdin); ; {
		var request call
		if input.Decode(&request) != nil {
			return
		}
		outcomes := make([]map[string]string, len(request.Payloads))
		var group sync.WaitGroup
		for index, payload := range request.Payloads {
			group.Go(func() { outcomes[index] = enqueue(client, request, payload) })
		}
		group.Wait()
		must(os.Stdout.Write(append(must(json.Marshal(outcomes)), '\n')))
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
