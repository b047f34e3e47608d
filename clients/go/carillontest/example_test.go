package carillontest_test

import (
	"context"
	"fmt"
	"log"
	"strings"

	"carillon.invalid/carillon"
	"carillon.invalid/carillon/carillontest"
)

func shout(_ context.Context, task *carillon.Task[string]) (string, error) {
	task.Logf("shouting %d letters", len(task.Payload))
	return strings.ToUpper(task.Payload), nil
}

func ExampleRun() {
	outcome := carillontest.Run(context.Background(), shout, "hello")

	fmt.Println(outcome.Result, outcome.Err)
	fmt.Print(outcome.Output)
	// Output:
	// HELLO <nil>
	// shouting 5 letters
}

func ExampleDrain() {
	ctx := context.Background()
	cluster := carillontest.NewCluster()
	words := carillon.NewQueue[string, string](cluster.Client(), "words")
	id, err := words.Enqueue(ctx, "hello")
	if err != nil {
		log.Fatal(err)
	}

	carillontest.Drain(ctx, cluster, "words", shout)

	fmt.Println(words.Wait(ctx, id))
	// Output: HELLO <nil>
}
