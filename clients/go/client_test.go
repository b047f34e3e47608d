package carillon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func do(ctx context.Context, client *Client) <-chan result[any] {
	return background(func() (any, error) { return nil, client.Do(ctx, "POST", "/v1/x", 1, nil) })
}

func TestAddressesAndTokenComeFromTheEnvironment(t *testing.T) {
	t.Setenv("CARILLON_URL", "http://a:1/, https://b/prefix/v1")
	t.Setenv("CARILLON_TOKEN", "secret\n")

	client, err := NewClient(Config{})

	must(t, err)
	equal(t, client.servers.urls, []string{"http://a:1", "https://b/prefix"})
	equal(t, client.token, "secret")
}

func TestAnInvalidConfigIsRejected(t *testing.T) {
	for want, config := range map[string]Config{
		"address 2 is not a URL": {URLs: []string{"http://a", "b:8080"}},
		"is empty":               {URLs: []string{""}},
		"control characters":     {URLs: []string{"http://a"}, Token: "a\nb"},
		"used together":          {URLs: []string{"http://a"}, TLS: &tls.Config{}, HTTPClient: &http.Client{}},
	} {
		_, err := NewClient(config)

		contains(t, err.Error(), want)
	}
}

func TestConnectSelectsTheLeaderAndFailsOnlyIfNoServerResponds(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		for leader, want := range map[string]string{"c": "http://c", "": "http://"} {
			n.set(leader, "a")
			client, err := Connect(t.Context(), n.config("a b c"))
			must(t, err)
			contains(t, client.servers.current(), want)
			equal(t, client.servers.current() == "http://a", false)
		}

		n.set("", "a", "b")
		_, err := Connect(t.Context(), n.config("a b"))
		is(t, err, ErrUnavailable)
	})
}

func TestARequestFailsOverWithTheSameIdempotencyKey(t *testing.T) {
	scenario(t, "down silent leaderless good", func(t *testing.T, n *network) {
		n.set("", "down")

		done := do(t.Context(), n.client)
		first := n.expect("POST silent/v1/x")
		n.expect("POST leaderless/v1/x").refuse(503, "no-leader")
		last := n.expect("POST good/v1/x")
		last.reply(200, nil, "Carillon-Warning", "50%25 full")

		must(t, (<-done).err)
		equal(t, len(first.Header.Get("Idempotency-Key")), 26)
		equal(t, last.Header, first.Header)
		equal(t, last.Header.Get("Authorization"), "Bearer secret")
		contains(t, n.logged(), "50% full")
	})
}

func TestAFollowersResponseMovesTheClientToTheLeader(t *testing.T) {
	scenario(t, "a b c", func(t *testing.T, n *network) {
		n.set("c")

		for _, host := range []string{"a", "c"} {
			done := do(t.Context(), n.client)
			n.expect("POST "+host+"/v1/x").reply(200, nil, "Carillon-Leader", "false")
			must(t, (<-done).err)
			synctest.Wait()
			n.set("b")
		}

		// The second search is not due yet.
		equal(t, n.client.servers.current(), "http://c")
	})
}

func TestRetriesEndWithTheRetryPeriodOrTheContext(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		n.set("", "a")
		started := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		cancelled, exhausted := <-do(ctx, n.client), <-do(t.Context(), n.client)

		is(t, cancelled.err, context.DeadlineExceeded)
		is(t, exhausted.err, ErrUnavailable)
		elapsed := time.Since(started)
		equal(t, elapsed > 31*time.Second && elapsed <= 32*time.Second, true)
	})
}

func TestErrorResponsesAreTypedAndNotRetried(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		for status, want := range map[int]error{
			400: ErrInvalid, 401: ErrUnauthorized, 403: ErrForbidden, 404: ErrNotFound, 409: ErrConflict, 413: ErrTooLarge,
		} {
			done := do(t.Context(), n.client)
			n.expect("POST a/v1/x").refuse(status, "code")

			err := (<-done).err
			is(t, err, want)
			var typed *Error
			equal(t, errors.As(err, &typed), true)
			equal(t, *typed, Error{Status: status, Code: "code", Detail: "detail of code"})
		}
	})
}

func TestARedirectIsNotFollowed(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		done := do(t.Context(), n.client)
		n.expect("POST a/v1/x").reply(302, nil, "Location", "http://b/")

		contains(t, (<-done).err.Error(), "http://a responded with status 302")
	})
}

func TestTLSTrustsTheConfiguredCAOnly(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())

	client, trusted := Connect(t.Context(), Config{URLs: []string{server.URL}, TLS: &tls.Config{RootCAs: roots}})
	_, untrusted := Connect(t.Context(), Config{URLs: []string{server.URL}})

	must(t, trusted)
	client.Close()
	contains(t, untrusted.Error(), "certificate")
	equal(t, isTransient(untrusted), false)
}

func TestJobsAndQueuesSendOnlyTheFieldsThatAreSet(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		options := &QueueOptions{Retries: NoRetries, Lease: time.Minute, Backoff: Backoff{Delay: time.Microsecond}}
		options.Fields = object{"grace": time.Second, "timeout": nil}
		job := Job{Name: "report", Schedule: "@daily", Command: "date", Retries: 2, Fields: object{"jitter": time.Second}}

		go func() {
			OpenQueue[int, int](t.Context(), n.client, "plain", nil)
			OpenQueue[int, int](t.Context(), n.client, "a/b", options)
			n.client.PutJob(t.Context(), job)
		}()

		for _, want := range [][2]string{
			{"PUT a/v1/queues/plain", `{}`},
			{"PUT a/v1/queues/a%2Fb", `{"grace":"1000ms","lease":"60000ms","retries":0,"retry":{"delay":"1ms"},"timeout":null}`},
			{"POST a/v1/jobs", `{"command":"date","jitter":"1000ms","name":"report","retries":2,"schedule":"@daily"}`},
		} {
			e := n.expect(want[0])
			equal(t, e.body(), want[1])
			e.reply(200, nil)
		}
		synctest.Wait()
	})
}
