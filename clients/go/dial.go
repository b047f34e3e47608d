package carillon

import (
	"cmp"
	"context"
	"net"
	"time"
)

const (
	dialTimeout = 30 * time.Second
	// How long an IP address is tried alone, as in RFC 8305.
	dialStagger = 250 * time.Millisecond
)

// dial races a host's IP addresses. A [net.Dialer] tries those of one family in turn, so a silent address would outlast
// every request.
func dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ips := []string{host}
	if host != "" {
		if ips, err = net.DefaultResolver.LookupHost(ctx, host); err != nil {
			return nil, &net.OpError{Op: "dial", Net: network, Err: err}
		}
	}
	return dialFirst(ips, func(ip string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(ip, port))
	})
}

// dialFirst returns the first connection that opens, and closes later ones.
func dialFirst(ips []string, connect func(ip string) (net.Conn, error)) (net.Conn, error) {
	opened, failed, done := make(chan net.Conn), make(chan error, len(ips)), make(chan struct{})
	defer close(done)
	try := func(ip string) {
		connection, err := connect(ip)
		if err != nil {
			failed <- err
			return
		}
		select {
		case opened <- connection:
		case <-done:
			connection.Close()
		}
	}
	var firstError error
	for started, failures := 0, 0; failures < len(ips); {
		var next <-chan time.Time
		if started < len(ips) {
			go try(ips[started])
			started, next = started+1, time.After(dialStagger)
		}
		select {
		case connection := <-opened:
			return connection, nil
		case err := <-failed:
			failures, firstError = failures+1, cmp.Or(firstError, err)
		case <-next:
		}
	}
	return nil, firstError
}
