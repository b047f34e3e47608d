package carillon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

const (
	leaderSearchInterval = 5 * time.Second
	probeTimeout         = 10 * time.Second
	// How long Connect waits for the leader once another server has responded.
	leaderWait = 250 * time.Millisecond
)

// servers tracks which of the configured addresses to use.
type servers struct {
	urls []string

	mu         sync.Mutex
	index      int
	searchedAt time.Time
}

func parseServers(addresses []string) (*servers, error) {
	s := &servers{}
	for address := range strings.SplitSeq(strings.Join(addresses, ","), ",") {
		address = strings.TrimSpace(address)
		if address == "" {
			continue
		}
		parsed, err := url.Parse(address)
		if err != nil || parsed.Host == "" || (parsed.Scheme != "http" && parsed.Scheme != "https") {
			// The address is not quoted, because it may contain a password.
			return nil, fmt.Errorf("carillon: address %d is not a URL such as http://host:8080", len(s.urls)+1)
		}
		s.urls = append(s.urls, strings.TrimSuffix(strings.TrimRight(address, "/"), "/v1"))
	}
	if len(s.urls) == 0 {
		return nil, errors.New("carillon: the list of addresses is empty")
	}
	return s, nil
}

func (s *servers) current() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.urls[s.index]
}

// skip moves on from a server that has failed, unless a concurrent request has done so already.
func (s *servers) skip(server string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.urls[s.index] == server {
		s.index = (s.index + 1) % len(s.urls)
	}
}

func (s *servers) use(index int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index = index
}

// claimSearch reports whether a search for the leader is due, and records that it starts.
func (s *servers) claimSearch() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.urls) == 1 || time.Since(s.searchedAt) < leaderSearchInterval {
		return false
	}
	s.searchedAt = time.Now()
	return true
}

// findLeader queries all addresses, and selects the leader or else the first server that responds. It fails only if
// none responds.
func (c *Client) findLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	type probe struct {
		index, status int
		err           error
	}
	probes := make(chan probe, len(c.servers.urls))
	for index, server := range c.servers.urls {
		go func() {
			status, err := c.probe(ctx, server)
			probes <- probe{index, status, err}
		}()
	}
	var failures []error
	var patience <-chan time.Time
	for range c.servers.urls {
		select {
		case <-patience:
			return nil
		case result := <-probes:
			switch {
			case result.err != nil:
				failures = append(failures, result.err)
			case result.status == http.StatusOK:
				c.servers.use(result.index)
				return nil
			case patience == nil:
				c.servers.use(result.index)
				patience = time.After(leaderWait)
			}
		}
	}
	if patience != nil {
		return nil
	}
	return unavailable(errors.Join(failures...))
}

func (c *Client) probe(ctx context.Context, server string) (status int, err error) {
	request, err := c.newRequest(ctx, http.MethodGet, server+"/v1/isleader", nil)
	if err != nil {
		return 0, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	// Reading the body lets the connection be reused.
	_, err = io.Copy(io.Discard, io.LimitReader(response.Body, responseBytesMax))
	return response.StatusCode, err
}

// searchLeader looks for the leader in the background, unless it has done so recently.
func (c *Client) searchLeader() {
	if c.servers.claimSearch() {
		go c.findLeader(context.Background())
	}
}

// redact removes the password from a server's address.
func redact(server string) string {
	parsed, err := url.Parse(server)
	if err != nil {
		return "the server"
	}
	return parsed.Redacted()
}
