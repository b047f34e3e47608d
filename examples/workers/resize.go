// A worker for the job resize-go; it runs until SIGTERM. Create the job first:
//
//	carillon job add resize-go --executor worker
//	go build resize.go
//	CARILLON_URL=http://127.0.0.1:8080 ./resize
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"carillon.invalid/carillon"
)

type image struct {
	Name    string  `json:"name"`
	Width   int     `json:"width"`
	Seconds float64 `json:"seconds,omitempty"`
}

func resize(ctx context.Context, task *carillon.Task[image]) (image, error) {
	given := task.Payload
	if given.Width <= 0 {
		return image{}, carillon.Permanent(errors.New("an image has a width"))
	}
	task.Logf("resizing %s", given.Name)
	for step := range 4 {
		task.Progress(25*step, "pixels")
		select {
		case <-ctx.Done():
			return image{}, ctx.Err()
		case <-time.After(time.Duration(given.Seconds / 4 * float64(time.Second))):
		}
	}
	return image{Name: given.Name, Width: given.Width / 2}, nil
}

// nats_transport.go changes this.
var config carillon.Config

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	client, err := carillon.NewClient(config)
	if err != nil {
		log.Fatal(err)
	}
	images := carillon.NewQueue[image, image](client, "resize-go")
	if err := images.Work(ctx, resize, &carillon.WorkOptions{Slots: 4}); err != nil {
		log.Fatal(err)
	}
}
