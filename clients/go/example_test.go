package carillon_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

type Mail struct {
	To string `json:"to"`
}

type Receipt struct {
	MessageID string `json:"message_id"`
}

// A worker that runs until SIGTERM.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := carillon.Connect(ctx, carillon.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	mail, err := carillon.OpenQueue[Mail, Receipt](ctx, client, "mail", &carillon.QueueOptions{Timeout: time.Minute})
	if err != nil {
		log.Fatal(err)
	}

	err = mail.Work(ctx, func(ctx context.Context, task *carillon.Task[Mail]) (Receipt, error) {
		if task.Payload.To == "" {
			return Receipt{}, carillon.Permanent(errors.New("no address"))
		}
		task.Logf("sending to %s", task.Payload.To)
		return Receipt{MessageID: task.RunID}, nil
	}, &carillon.WorkOptions{Slots: 8})
	if err != nil {
		log.Fatal(err)
	}
}

func ExampleQueue_Enqueue() {
	mail := carillon.NewQueue[Mail, Receipt](carillontest.NewCluster().Client(), "mail")

	// The second call finds the first run by its key.
	for range 2 {
		fmt.Println(mail.Enqueue(context.Background(), Mail{To: "ada@example.com"}, carillon.Delay(time.Hour), carillon.Key("ada")))
	}
	// Output:
	// run-1 <nil>
	// run-1 <nil>
}

func ExampleQueue_EnqueueMany() {
	mail := carillon.NewQueue[Mail, Receipt](carillontest.NewCluster().Client(), "mail")

	ids, err := mail.EnqueueMany(context.Background(), []carillon.Item[Mail]{
		{Payload: Mail{To: "ada@example.com"}},
		{Payload: Mail{To: "bob@example.com"}, Options: []carillon.Option{carillon.Priority(99)}},
	})

	if refused, ok := errors.AsType[*carillon.EnqueueManyError](err); ok {
		for index, err := range refused.Errors {
			fmt.Printf("%q invalid: %t\n", ids[index], errors.Is(err, carillon.ErrInvalid))
		}
	}
	// Output:
	// "run-1" invalid: false
	// "" invalid: true
}

func ExampleQueue_Wait() {
	ctx := context.Background()
	mail := carillon.NewQueue[Mail, Receipt](carillontest.NewCluster().Client(), "mail")
	id, err := mail.Enqueue(ctx, Mail{To: "ada@example.com"})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := mail.Cancel(ctx, id); err != nil {
		log.Fatal(err)
	}

	_, err = mail.Wait(ctx, id)

	if failed, ok := errors.AsType[*carillon.RunError](err); ok {
		fmt.Println(failed.Run.State)
	}
	// Output: cancelled
}

func ExampleClient_PutJob() {
	client := carillontest.NewCluster().Client()

	err := client.PutJob(context.Background(), carillon.Job{
		Name:     "report",
		Schedule: "0 3 * * *",
		Timezone: "Europe/London",
		Executor: "worker",
		Fields:   map[string]any{"concurrency": "forbid", "jitter": 5 * time.Minute},
	})

	fmt.Println(err)
	// Output: <nil>
}

func ExampleQueue_Schedule() {
	ctx := context.Background()
	mail := carillon.NewQueue[Mail, Receipt](carillontest.NewCluster().Client(), "mail")

	for _, timezone := range []string{"Europe/London", "Europe/London", "Asia/Tokyo"} {
		fmt.Println(mail.Schedule(ctx, carillon.Schedule[Mail]{
			Key: "ada", Schedule: "0 8 * * *", Timezone: timezone, Payload: Mail{To: "ada@example.com"},
		}))
	}
	for schedule, err := range mail.Schedules(ctx, "") {
		fmt.Println(schedule.Payload.To, schedule.Timezone, err)
	}
	fmt.Println(mail.Unschedule(ctx, "ada"))
	// Output:
	// created <nil>
	// unchanged <nil>
	// updated <nil>
	// ada@example.com Asia/Tokyo <nil>
	// true <nil>
}

func ExampleMiddleware() {
	ctx := context.Background()
	cluster := carillontest.NewClusterWith(carillon.Middleware{
		Enqueue: func(ctx context.Context, requests []*carillon.EnqueueRequest, next carillon.EnqueueFunc) ([]string, error) {
			for _, request := range requests {
				request.Headers["tenant"] = "acme"
			}
			return next(ctx, requests)
		},
		Handle: func(ctx context.Context, task *carillon.Task[json.RawMessage], next carillon.RawHandler) (any, error) {
			result, err := next(ctx, task)
			if task.IsFinal(ctx, err) {
				fmt.Println("giving up for", task.Headers["tenant"], "after", err)
			}
			return result, err
		},
	})

	carillon.NewQueue[Mail, Receipt](cluster.Client(), "mail").Enqueue(ctx, Mail{})
	carillontest.Drain(ctx, cluster, "mail", func(context.Context, *carillon.Task[Mail]) (Receipt, error) { panic("no address") })
	// Output: giving up for acme after panic: no address
}

type Image struct {
	ID int `json:"id"`
}

// Producers and workers share this declaration.
var Thumbnail = carillon.NewType[Image, string]("media", "thumbnail", carillon.Retries(2))

func ExampleType() {
	ctx := context.Background()
	cluster := carillontest.NewCluster()
	id, err := Thumbnail.Enqueue(ctx, cluster.Client(), Image{ID: 7})
	if err != nil {
		log.Fatal(err)
	}

	// A real worker passes its routes to Client.Work.
	route := Thumbnail.Route(func(_ context.Context, task *carillon.Task[Image]) (string, error) {
		return fmt.Sprintf("%s-%d.png", task.Type, task.Payload.ID), nil
	})
	if _, err := carillontest.DrainRoutes(ctx, cluster, route); err != nil {
		log.Fatal(err)
	}

	fmt.Println(Thumbnail.Wait(ctx, cluster.Client(), id))
	// Output: thumbnail-7.png <nil>
}
