package carillon

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"carillon.invalid/carillon/internal/attempt"
)

// Config configures a [Client]. The zero value takes the addresses and the token from the environment.
type Config struct {
	// URLs are the addresses of the servers, such as "https://s1.example.com:8080". The client prefers the leader
	// among them, and fails over to the others. Default: the comma-separated list in CARILLON_URL, or
	// http://127.0.0.1:8080.
	URLs []string
	// Token is the API token. Default: CARILLON_TOKEN.
	Token string
	// Caller is the application's name, which is shown as "by" on the jobs and runs that it changes.
	Caller string
	// TLS configures HTTPS connections, for example with a private CA. It cannot be combined with HTTPClient.
	TLS *tls.Config
	// HTTPClient sends the requests. Its Timeout is ignored, because workers keep a request open, and so is its
	// CheckRedirect: redirects are not followed. Frequent enqueues share a WebSocket only if its Transport is an
	// [*http.Transport]: any other RoundTripper sees each request.
	HTTPClient *http.Client
	// Logger receives server warnings, handler errors and the problems that workers recover from. Default: [slog.Default].
	Logger *slog.Logger
	// RetryFor is how long a call is retried while the cluster is unavailable or overloaded, unless its context ends
	// first. Default: 30 seconds. A negative value disables retries.
	RetryFor time.Duration
	// Middleware wraps every enqueue call and every handler. The first is the outermost.
	Middleware []Middleware
}

// Client is a connection to a cluster. It is safe for concurrent use, and a program needs only one.
type Client struct {
	servers    *servers
	http       *http.Client
	ownsHTTP   bool
	token      string
	caller     string
	logger     *slog.Logger
	retryFor   time.Duration
	middleware []Middleware
	// Has an element for each idle worker that is reconnecting.
	reconnections chan struct{}
	// By server. Empty with a custom RoundTripper, which may sign, trace or fake each request.
	streams   map[string]*requestStream
	sequences sequences
	// When a request last started or ended, in Unix milliseconds.
	usedAt atomic.Int64
	// The kinds of warning that have been logged.
	warned sync.Map

	mu sync.Mutex
	// The queues for which an enqueue request is in flight.
	batchers map[string]*batcher
}

// Connect returns a client once a server has responded. If none does, it fails with [ErrUnavailable] without retrying.
func Connect(ctx context.Context, config Config) (*Client, error) {
	client, err := NewClient(config)
	if err != nil {
		return nil, err
	}
	client.servers.claimSearch()
	if err := client.findLeader(ctx); err != nil {
		return nil, err
	}
	return client, nil
}

// NewClient is like [Connect] but sends no request, for programs that must start while the cluster is down.
func NewClient(config Config) (*Client, error) {
	if len(config.URLs) == 0 {
		config.URLs = []string{cmp.Or(os.Getenv("CARILLON_URL"), "http://127.0.0.1:8080")}
	}
	servers, err := parseServers(config.URLs)
	if err != nil {
		return nil, err
	}
	// A token read from a file usually ends with a newline.
	token := strings.TrimSpace(cmp.Or(config.Token, os.Getenv("CARILLON_TOKEN")))
	if strings.ContainsFunc(token+config.Caller, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return nil, errors.New("carillon: Token and Caller cannot contain control characters")
	}
	if config.TLS != nil && config.HTTPClient != nil {
		return nil, errors.New("carillon: TLS and HTTPClient cannot be used together")
	}
	client := &Client{
		servers:       servers,
		http:          httpClient(config),
		ownsHTTP:      config.HTTPClient == nil,
		token:         token,
		caller:        config.Caller,
		logger:        cmp.Or(config.Logger, slog.Default()),
		retryFor:      cmp.Or(config.RetryFor, 30*time.Second),
		middleware:    slices.Clone(config.Middleware),
		reconnections: make(chan struct{}, reconnectionsMax),
		batchers:      map[string]*batcher{},
		streams:       map[string]*requestStream{},
	}
	if _, isStandard := cmp.Or(client.http.Transport, http.DefaultTransport).(*http.Transport); isStandard {
		for _, server := range servers.urls {
			client.streams[server] = &requestStream{client: client, server: server}
		}
	}
	return client, nil
}

func httpClient(config Config) *http.Client {
	var client http.Client
	if config.HTTPClient != nil {
		client = *config.HTTPClient
	} else {
		client.Transport = &http.Transport{
			Proxy:               http.ProxyFromEnvironment,
			DialContext:         dial,
			ForceAttemptHTTP2:   config.TLS == nil,
			TLSClientConfig:     config.TLS.Clone(),
			TLSHandshakeTimeout: 10 * time.Second,
			MaxIdleConnsPerHost: 64,
			// Servers close idle connections after 72 s.
			IdleConnTimeout: time.Minute,
			// Over HTTP/2 a cancelled request leaves its connection open, so retries would reuse a dead one.
			HTTP2: &http.HTTP2Config{SendPingTimeout: failoverTimeout, PingTimeout: failoverTimeout},
		}
	}
	client.Timeout = 0
	// A redirect would turn a POST into a GET.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &client
}

// Close closes the client's idle connections, unless they belong to Config.HTTPClient. Calls and workers end with
// their own contexts.
func (c *Client) Close() {
	for _, stream := range c.streams {
		stream.closeIdle()
	}
	if c.ownsHTTP {
		c.http.CloseIdleConnections()
	}
}

// Do calls an API operation that has no method of its own, with the same retries and failover. The path starts with
// "/v1/" and may have a query. Unless they are nil, body is sent as JSON and the response is decoded into result.
func (c *Client) Do(ctx context.Context, method, path string, body, result any) error {
	if !strings.HasPrefix(path, "/") {
		return fmt.Errorf("%w: the path %q does not start with a slash", ErrInvalid, path)
	}
	call := request{method: method, path: path}
	if body != nil {
		var err error
		if call.body, err = attempt.Marshal(body); err != nil {
			return fmt.Errorf("carillon: encoding the request: %w", err)
		}
	}
	reply, err := c.retry(ctx, call)
	if err != nil {
		return err
	}
	if warning := reply.header.Get("Carillon-Warning"); warning != "" {
		if decoded, err := url.PathUnescape(warning); err == nil {
			warning = decoded
		}
		c.logger.WarnContext(ctx, "carillon: "+warning, "request", method+" "+path)
	}
	if result == nil {
		return nil
	}
	return reply.decode(result)
}

// warnOnce logs only the first warning of each kind.
func (c *Client) warnOnce(ctx context.Context, kind, message string, attributes ...any) {
	if _, isRepeated := c.warned.LoadOrStore(kind, true); !isRepeated {
		c.logger.WarnContext(ctx, "carillon: "+message, attributes...)
	}
}

func (r *response) decode(result any) error {
	if err := json.Unmarshal(r.body, result); err != nil {
		return fmt.Errorf("carillon: decoding the response: %w", err)
	}
	return nil
}

// resourcePath returns the path of a job, queue or run.
func resourcePath(collection, name string) (string, error) {
	if name == "" || name == "." || name == ".." {
		return "", fmt.Errorf("%w: %q is not a name or ID", ErrInvalid, name)
	}
	return "/v1/" + collection + "/" + url.PathEscape(name), nil
}
