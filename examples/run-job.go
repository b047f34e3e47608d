// Creates a job, runs it, prints its output and exits with its exit code:
//
//	go build run-job.go
//	CARILLON_URL=http://127.0.0.1:8080 ./run-job 'make report'
package main

import (
	"context"
	"fmt"
	"os"

	"carillon.invalid/carillon"
)

func main() {
	ctx := context.Background()
	command := "date; uptime"
	if len(os.Args) > 1 {
		command = os.Args[1]
	}
	client, err := carillon.NewClient(carillon.Config{})
	check(err)
	check(client.PutJob(ctx, carillon.Job{Name: "example-go", Schedule: "@manually", Command: command, Targets: 1}))

	id, err := carillon.NewQueue[any, any](client, "example-go").Enqueue(ctx, nil)
	check(err)
	run, err := client.WaitRun(ctx, id)
	check(err)
	output, err := client.Output(ctx, id)
	check(err)
	fmt.Print(output)

	if run.State != carillon.StateSucceeded {
		fmt.Fprintf(os.Stderr, "run %s %s: %s\n", run.ID, run.State, run.Reason)
		if count := len(run.Attempts); count > 0 && run.Attempts[count-1].ExitCode > 0 {
			os.Exit(run.Attempts[count-1].ExitCode)
		}
		os.Exit(1)
	}
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(125)
	}
}
