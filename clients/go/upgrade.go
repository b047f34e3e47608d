package carillon

import (
	"context"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
)

const (
	// How long to use plain requests after an upgrade was refused.
	fallbackPeriod = 5 * time.Minute
	retryAfterMax  = time.Minute
)

// errNoUpgrade means that plain requests may work, but a proxy or the transport carries no WebSocket.
var errNoUpgrade = errors.New("no WebSocket")

// delayedError is a temporary failure whose response had a Retry-After header.
type delayedError struct {
	error
	delay time.Duration
}

func (e delayedError) Unwrap() error { return e.error }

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
	request, err := c.newRequest(ctx, http.MethodGet, server+path, http.NoBody)
	if err != nil {
		return nil, err
	}
	var nonce [16]byte
	rand.Read(nonce[:])
	key := base64.StdEncoding.EncodeToString(nonce[:])
	// With these two headers, net/http uses HTTP/1.1 even if the server offers HTTP/2.
	request.Header.Set("Connection", "Upgrade")
	request.Header.Set("Upgrade", "websocket")
	request.Header.Set("Sec-WebSocket-Version", "13")
	request.Header.Set("Sec-WebSocket-Key", key)
	response, err := c.http.Do(request)
	if err != nil {
		return nil, unavailable(err)
	}
	context.AfterFunc(ctx, func() { response.Body.Close() })
	c.observe(response.Header)
	connection, writable := response.Body.(io.ReadWriteCloser)
	switch {
	case response.StatusCode != http.StatusSwitchingProtocols:
		return nil, upgradeError(server, response)
	case !writable:
		return nil, fmt.Errorf("%w: the transport of Config.HTTPClient returns a read-only body", errNoUpgrade)
	case response.Header.Get("Sec-WebSocket-Accept") != acceptKey(key):
		return nil, fmt.Errorf("%w: the handshake is invalid", errNoUpgrade)
	}
	return newSocket(connection), nil
}

func acceptKey(key string) string {
	digest := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	return base64.StdEncoding.EncodeToString(digest[:])
}

func upgradeError(server string, response *http.Response) error {
	status := response.StatusCode
	if status == http.StatusNotImplemented || !isTransient(&Error{Status: status}) {
		detail := fmt.Sprintf("%s responded with status %d", redact(server), status)
		return fmt.Errorf("%w: %w", errNoUpgrade, &Error{Status: status, Detail: detail})
	}
	// The status is enough if the body is cut off.
	body, _ := io.ReadAll(io.LimitReader(response.Body, requestBytesMax))
	problem := responseError(redact(server), status, body)
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 32); err == nil {
		return delayedError{problem, min(time.Duration(seconds)*time.Second, retryAfterMax)}
	}
	return problem
}
