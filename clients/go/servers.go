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

	mu    sync.Mutex
	index int
	// The current server was the leader at the last search.
	isLeader   bool
	searchedAt time.Time
	// See nextFailure.
	failures map[string]chan struct{}
}

func parseServers(addresses []string) (*servers, error) {
	s := &servers{failures: map[string]chan struct{}{}}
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

// failed moves on from a server if another might do better, unless a concurrent request has done so already.
func (s *servers) failed(server string, err error) {
	if !errors.Is(err, ErrUnavailable) && !isFromProxy(err) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.urls[s.index] == server {
		s.index, s.isLeader = (s.index+1)%len(s.urls), false
	}
	if failure := s.failures[server]; failure != nil && !isFromServer(err) {
		close(failure)
		delete(s.failures, server)
	}
}

// nextFailure returns a channel that is closed when a request gets no response from the server.
func (s *servers) nextFailure(server string) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failures[server] == nil {
		s.failures[server] = make(chan struct{})
	}
	return s.failures[server]
}

func (s *servers) use(index int, isLeader bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index, s.isLeader = index, isLeader
}

func (s *servers) hasOtherLeader(server string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.isLeader && s.urls[s.index] != server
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
	var follower int
	var patience <-chan time.Time
	for range c.servers.urls {
		select {
		case <-patience:
			c.servers.use(follower, false)
			return nil
		case result := <-probes:
			switch {
			case result.err != nil:
				failures = append(failures, result.err)
			case result.status == http.StatusOK:
				c.servers.use(result.index, true)
				return nil
			case patience == nil:
				follower, patience = result.index, time.After(leaderWait)
			}
		}
	}
	if patience != nil {
		c.servers.use(follower, false)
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

// responds reports whether a plain request reaches the server.
func (c *Client) responds(ctx context.Context, server string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	status, err := c.probe(ctx, server)
	return err == nil && (status == http.StatusOK || status == http.StatusNotFound)
}

// observe starts a search for the leader if a follower has responded.
func (c *Client) observe(header http.Header) {
	if header.Get("Carillon-Leader") == "false" {
		c.searchLeader()
	}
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
