package carillon

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
)

type object = map[string]any

// network is an in-memory transport, on which a test plays the servers.
type network struct {
	t        *testing.T
	client   *Client
	requests chan *exchange

	mu  sync.Mutex
	log bytes.Buffer
	// The host that leads, and the hosts that refuse connections.
	leader string
	down   map[string]bool
}

type exchange struct {
	*http.Request
	t *testing.T
	// The request body, line by line.
	lines    chan []byte
	response chan *http.Response
	stream   io.WriteCloser
}

// scenario runs a test on a virtual clock, with a client for the given hosts.
func scenario(t *testing.T, hosts string, test func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{t: t, requests: make(chan *exchange, 1000)}
		var err error
		n.client, err = NewClient(n.config(hosts))
		must(t, err)
		test(t, n)
	})
}

func (n *network) config(hosts string) Config {
	config := Config{Token: "secret\n", HTTPClient: &http.Client{Transport: n}, Logger: slog.New(slog.NewTextHandler(n, nil))}
	for host := range strings.FieldsSeq(hosts) {
		config.URLs = append(config.URLs, "http://"+host)
	}
	return config
}

func (n *network) Write(line []byte) (int, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Write(line)
}

func (n *network) logged() string {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.String()
}

func (n *network) set(leader string, down ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leader, n.down = leader, map[string]bool{}
	for _, host := range down {
		n.down[host] = true
	}
}

func (n *network) RoundTrip(request *http.Request) (*http.Response, error) {
	n.mu.Lock()
	leader, down := n.leader, n.down[request.Host]
	n.mu.Unlock()
	if down {
		return nil, errors.New("connection refused")
	}
	e := &exchange{Request: request, t: n.t, lines: make(chan []byte, 1000), response: make(chan *http.Response, 1)}
	switch {
	case request.Header.Get("Upgrade") != "":
		n.requests <- e
	case request.URL.Path != "/v1/isleader":
		go e.readBody()
		n.requests <- e
	case request.Host == leader:
		e.reply(200, nil)
	default:
		e.reply(404, nil)
	}
	select {
	case response := <-e.response:
		return response, nil
	case <-request.Context().Done():
		return nil, context.Cause(request.Context())
	}
}

func (e *exchange) readBody() {
	defer close(e.lines)
	scanner := bufio.NewScanner(e.Body)
	scanner.Buffer(nil, 2<<20)
	for scanner.Scan() {
		e.lines <- bytes.Clone(scanner.Bytes())
	}
}

// expect waits for the next request, such as "POST a/v1/work".
func (n *network) expect(want string) *exchange {
	n.t.Helper()
	e := <-n.requests
	equal(n.t, e.Method+" "+e.Host+e.URL.RequestURI(), want)
	return e
}

func (e *exchange) body() string { return string(<-e.lines) }

func (e *exchange) reply(status int, body any, header ...string) {
	response := &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(mustMarshal(body)))}
	if len(header) > 0 {
		response.Header.Set(header[0], header[1])
	}
	e.response <- response
}

func problem(status int, code string) object {
	return object{"status": status, "code": code, "detail": "detail of " + code}
}

func (e *exchange) refuse(status int, code string) { e.reply(status, problem(status, code)) }

type result[T any] struct {
	value T
	err   error
}

func background[T any](call func() (T, error)) <-chan result[T] {
	done := make(chan result[T], 1)
	go func() {
		value, err := call()
		done <- result[T]{value, err}
	}()
	synctest.Wait()
	return done
}

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	must(t, json.Unmarshal([]byte(text), &value))
	return value
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

func is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func contains(t *testing.T, text, want string) {
	t.Helper()
	if !strings.Contains(text, want) {
		t.Fatalf("%.500q does not contain %q", text, want)
	}
}
