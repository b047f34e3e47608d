package carillon

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"net/http"
	"time"
)

const (
	requestBytesMax  = 2 << 20
	responseBytesMax = 256 << 20
	requestTimeout   = 15 * time.Second
	// Shorter timeout if there is another server to try.
	failoverTimeout = 5 * time.Second
	// After a longer pause the process may have been frozen, and have missed the end of its connections.
	reusePeriod = 10 * time.Second
)

type request struct {
	method, path string
	body         []byte
	// Set for an enqueue request, which a stream can carry.
	queue string
	// The idempotency key; random if empty.
	id string
	// How long the server may hold the request, in addition to the usual timeout.
	wait time.Duration
	// When the retry period started; at the first failure if zero.
	since time.Time
	// The retry period, if it is not the client's.
	retryFor time.Duration
	// A successful response is a JSON object. Anything else, such as a proxy's maintenance page, is retried.
	wantsObject bool
}

type response struct {
	header http.Header
	body   []byte
}

// retry sends a request until it succeeds, fails permanently or has been failing for the retry period.
func (c *Client) retry(ctx context.Context, call request) (*response, error) {
	if len(call.body) > requestBytesMax {
		detail := fmt.Sprintf("the request has %d bytes, but the limit is %d", len(call.body), requestBytesMax)
		return nil, &Error{Status: http.StatusRequestEntityTooLarge, Code: "too-large", Detail: detail}
	}
	if call.id == "" && call.method != http.MethodGet {
		call.id = rand.Text()
	}
	timeout := requestTimeout
	if len(c.servers.urls) > 1 {
		timeout = failoverTimeout
	}
	for failures := 1; ; failures++ {
		reply, err := c.send(ctx, call, call.wait+timeout)
		if err == nil {
			return reply, nil
		}
		if ctx.Err() != nil {
			// Callers whose deadlines are shorter than the timeout would otherwise never leave a silent server.
			c.searchLeader()
			return nil, ctx.Err()
		}
		if call.since.IsZero() {
			call.since = time.Now()
		}
		if !isTransient(err) || time.Since(call.since) > cmp.Or(call.retryFor, c.retryFor) {
			return nil, err
		}
		if !sleep(ctx, c.backoff(failures, time.Second)) {
			return nil, fmt.Errorf("%w; last error: %w", ctx.Err(), err)
		}
	}
}

func isTransient(err error) bool {
	var untrusted *tls.CertificateVerificationError
	if errors.As(err, &untrusted) || errors.Is(err, http.ErrSchemeMismatch) {
		return false
	}
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrOverloaded)
}

// backoff returns the delay after a number of consecutive failures. Each address is first tried without a delay.
func (c *Client) backoff(failures int, limit time.Duration) time.Duration {
	doublings := failures - len(c.servers.urls)
	if doublings < 0 {
		return 0
	}
	delay := min(100*time.Millisecond<<min(doublings, 10), limit)
	return delay/2 + mathrand.N(delay/2)
}

// sleep reports false if the context ends first.
func sleep(ctx context.Context, delay time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(delay):
		return true
	}
}

// send makes one try on the current server, and moves to the next one if that server is unavailable.
func (c *Client) send(ctx context.Context, call request, timeout time.Duration) (reply *response, err error) {
	server := c.servers.current()
	now := time.Now().UnixMilli()
	if last := c.usedAt.Swap(now); c.ownsHTTP && last != 0 && now-last > reusePeriod.Milliseconds() {
		c.http.CloseIdleConnections()
	}
	defer func() {
		c.usedAt.Store(time.Now().UnixMilli())
		isCancelledWait := call.wait > 0 && errors.Is(ctx.Err(), context.Canceled)
		if err != nil && !isFromServer(err) && !isFromProxy(err) && !isCancelledWait {
			c.retireConnections(server)
		}
		if ctx.Err() == nil && err != nil {
			c.servers.failed(server, err)
		}
	}()
	stream := c.streams[server]
	if stream == nil || call.queue == "" {
		return c.sendPlain(ctx, server, call, timeout)
	}
	if reply, err = stream.send(ctx, call, timeout); errors.Is(err, errNotStreamed) {
		if reply, err = c.sendPlain(ctx, server, call, timeout); err == nil {
			stream.countRequest()
		}
	}
	return reply, err
}

// retireConnections follows a request without a response. Connections go half-open together, and trying them one by one
// would fail a call for each.
func (c *Client) retireConnections(server string) {
	if stream := c.streams[server]; stream != nil {
		stream.closeIdle()
	}
	c.http.CloseIdleConnections()
}

func (c *Client) sendPlain(ctx context.Context, server string, call request, timeout time.Duration) (*response, error) {
	// The cause keeps this timeout apart from the caller's context.DeadlineExceeded.
	try, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v", timeout))
	defer cancel()
	request, err := c.newRequest(try, call.method, server+call.path, bytes.NewReader(call.body))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if call.body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if call.id != "" {
		request.Header.Set("Idempotency-Key", call.id)
	}
	opened, err := c.open(server, request)
	if err != nil {
		return nil, err
	}
	defer opened.Body.Close()
	body, err := io.ReadAll(io.LimitReader(opened.Body, responseBytesMax+1))
	if err != nil {
		return nil, unavailable(err)
	}
	if len(body) > responseBytesMax {
		return nil, fmt.Errorf("carillon: the response exceeds %d bytes", responseBytesMax)
	}
	if call.wantsObject && !bytes.HasPrefix(body, []byte("{")) {
		return nil, unavailable(errors.New("something other than a Carillon server responded"))
	}
	return &response{opened.Header, body}, nil
}

// open returns a successful response, whose body the caller must close.
func (c *Client) open(server string, request *http.Request) (*http.Response, error) {
	opened, err := c.http.Do(request)
	if err != nil {
		return nil, unavailable(err)
	}
	c.observe(opened.Header)
	if opened.StatusCode < 300 {
		return opened, nil
	}
	defer opened.Body.Close()
	// The status is enough if the body is cut off.
	body, _ := io.ReadAll(io.LimitReader(opened.Body, requestBytesMax))
	return nil, responseError(redact(server), opened.StatusCode, body)
}

func (c *Client) newRequest(ctx context.Context, method, url string, body io.Reader) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("User-Agent", "carillon-go")
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	if c.caller != "" {
		request.Header.Set("Carillon-Caller", c.caller)
	}
	return request, nil
}
