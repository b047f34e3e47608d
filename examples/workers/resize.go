// A worker for the job resize-go; it runs until SIGTERM. Create the job first:
//
//	carillon job put --name resize-go --schedule @manually --executor worker
//	go build -o resize resize.go worker.go
//	CARILLON_URL=http://127.0.0.1:8080 ./resize
package main

import (
	"context"
	"encoding/json"
	"os"
	"os/signal"
	"syscall"
	"time"
)

type image struct {
	Name    string  `json:"name"`
	Width   int     `json:"width"`
	Seconds float64 `json:"seconds"`
}

func resize(ctx context.Context, input json.RawMessage, run *Run) (any, error) {
	var given image
	if err := json.Unmarshal(input, &given); err != nil || given.Width <= 0 {
		return nil, Failure{"an image has a width", false}
	}
	run.Log("resizes " + given.Name)
	for step := range 4 {
		run.Progress(25*step, "pixels")
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Duration(given.Seconds / 4 * float64(time.Second))):
		}
	}
	return map[string]any{"name": given.Name, "width": given.Width / 2}, nil
}

func main() {
	worker := NewWorker("resize-go", 4, resize)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, os.Interrupt)
	go func() {
		<-signals
		worker.Leave()
	}()
	worker.Serve()
}
