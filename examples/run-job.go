// Creates a job, runs it, prints its output and exits with its exit code:
//
//	go build run-job.go
//	CARILLON_URL=http://127.0.0.1:8080 ./run-job 'make report'
package main

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

const patience = time.Minute

var client = http.Client{Timeout: 30 * time.Second}

type run struct {
	ID         string `json:"id"`
	State      string `json:"state"`
	Reason     string `json:"reason"`
	Executions []struct {
		ExitCode int `json:"exit_code"`
	} `json:"executions"`
}

func main() {
	command := "date; uptime"
	if len(os.Args) > 1 {
		command = os.Args[1]
	}
	job := map[string]any{"name": "example-go", "schedule": "@manually", "command": command, "targets": 1}
	call("POST", "/v1/jobs", job)

	var begun struct{ Run run }
	read(call("POST", "/v1/jobs/example-go/run?wait=false", nil), &begun)
	path := "/v1/runs/" + begun.Run.ID
	last := run{State: "running"}
	// Keep each long poll short, so that a proxy or a dead server cannot block it for long.
	for last.State == "pending" || last.State == "running" {
		last = run{}
		read(call("GET", path+"?wait=20s", nil), &last)
	}
	os.Stdout.Write(call("GET", path+"/logs", nil))

	if last.State != "succeeded" {
		fmt.Fprintf(os.Stderr, "run %s %s: %s\n", last.ID, last.State, last.Reason)
		if count := len(last.Executions); count > 0 && last.Executions[count-1].ExitCode > 0 {
			os.Exit(last.Executions[count-1].ExitCode)
		}
		os.Exit(1)
	}
}

// call returns the response body. It retries during a server restart or a leader election, always with the same
// Idempotency-Key, so the request takes effect only once.
func call(method, path string, body any) []byte {
	var data []byte
	if body != nil {
		data, _ = json.Marshal(body)
	}
	key := make([]byte, 16)
	rand.Read(key)
	for giveUpAt := time.Now().Add(patience); ; time.Sleep(500 * time.Millisecond) {
		answer, isPassing, err := send(method, path, data, fmt.Sprintf("%x", key))
		if err == nil {
			return answer
		}
		if !isPassing || time.Now().After(giveUpAt) {
			fail(fmt.Errorf("%s %s: %w", method, path, err))
		}
	}
}

func send(method, path string, data []byte, key string) (answer []byte, isPassing bool, err error) {
	url := os.Getenv("CARILLON_URL")
	if url == "" {
		url = "http://127.0.0.1:8080"
	}
	request, err := http.NewRequest(method, strings.TrimRight(url, "/")+path, bytes.NewReader(data))
	if err != nil {
		return nil, false, err
	}
	request.Header.Set("Idempotency-Key", key)
	if token := os.Getenv("CARILLON_TOKEN"); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, true, err
	}
	defer response.Body.Close()
	answer, err = io.ReadAll(response.Body)
	if err != nil {
		return nil, true, err
	}
	if response.StatusCode >= 300 {
		return nil, response.StatusCode == 429 || response.StatusCode >= 500, fmt.Errorf("%s", answer)
	}
	return answer, false, nil
}

func read(text []byte, value any) {
	if err := json.Unmarshal(text, value); err != nil {
		fail(err)
	}
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(125)
}
