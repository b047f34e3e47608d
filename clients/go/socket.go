package carillon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"
)

const (
	// How long to use plain requests after an upgrade was refused.
	fallbackPeriod  = 5 * time.Minute
	retryAfterMax   = time.Minute
	messageBytesMax = 16 << 20
)

// errNoUpgrade means that plain requests may work, but a proxy or the transport carries no WebSocket.
var errNoUpgrade = errors.New("no WebSocket")

// delayedError is a temporary failure whose response had a Retry-After header.
type delayedError struct {
	error
	delay time.Duration
}

func (e delayedError) Unwrap() error { return e.error }

// socket is a WebSocket with text messages. One goroutine reads, and any may write. They need no context of their own,
// because closing the socket interrupts them.
type socket struct {
	*websocket.Conn
	// Set by each message or pong that arrives.
	received atomic.Bool
}

func (s *socket) read() ([]byte, error) {
	_, message, err := s.Read(context.Background())
	s.received.Store(true)
	return message, err
}

func (s *socket) write(message []byte) error {
	return s.Write(context.Background(), websocket.MessageText, message)
}

func isClosedNormally(err error) bool {
	return websocket.CloseStatus(err) == websocket.StatusNormalClosure
}

// upgrade opens a WebSocket, which is closed when the context ends.
func (c *Client) upgrade(ctx context.Context, server, path string) (*socket, error) {
	var opened *socket
	// A custom transport that reads the response body blocks, whatever happens to the context.
	done := make(chan error, 1)
	go func() {
		var err error
		opened, err = c.handshake(ctx, server, path)
		done <- err
	}()
	select {
	case err := <-done:
		return opened, err
	case <-ctx.Done():
		return nil, unavailable(context.Cause(ctx))
	}
}

func (c *Client) handshake(ctx context.Context, server, path string) (*socket, error) {
	request, err := c.newRequest(ctx, http.MethodGet, server+path, nil)
	if err != nil {
		return nil, err
	}
	opened := &socket{}
	connection, response, err := websocket.Dial(ctx, server+path, &websocket.DialOptions{
		HTTPClient:     c.http,
		HTTPHeader:     request.Header,
		OnPongReceived: func(context.Context, []byte) { opened.received.Store(true) },
	})
	if response == nil {
		return nil, unavailable(err)
	}
	c.observe(response.Header)
	if response.StatusCode != http.StatusSwitchingProtocols {
		return nil, upgradeError(server, response)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", errNoUpgrade, err)
	}
	connection.SetReadLimit(messageBytesMax)
	context.AfterFunc(ctx, func() { connection.CloseNow() })
	opened.Conn = connection
	return opened, nil
}

func upgradeError(server string, response *http.Response) error {
	status := response.StatusCode
	if status == http.StatusNotImplemented || !isTransient(&Error{Status: status}) {
		detail := fmt.Sprintf("%s responded with status %d", redact(server), status)
		return fmt.Errorf("%w: %w", errNoUpgrade, &Error{Status: status, Detail: detail})
	}
	// The status is enough if the body is cut off.
	body, _ := io.ReadAll(response.Body)
	problem := responseError(redact(server), status, body)
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 32); err == nil {
		return delayedError{problem, min(time.Duration(seconds)*time.Second, retryAfterMax)}
	}
	return problem
}
