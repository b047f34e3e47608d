package carillon

import (
	"context"
	"fmt"
	"go/parser"
	"go/token"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

func hostState() string {
	transport := http.DefaultTransport.(*http.Transport)
	return fmt.Sprintf("%p %+v %p %p %p %v %v %v %v %p %p %p %v %q %p %v",
		http.DefaultClient, *http.DefaultClient, transport, transport.DialContext, transport.TLSClientConfig,
		transport.MaxIdleConnsPerHost, transport.IdleConnTimeout, transport.DisableKeepAlives, net.DefaultResolver.PreferGo,
		net.DefaultResolver, slog.Default(), log.Writer(), log.Flags(), os.Environ(), os.Stdout, time.Local == time.UTC)
}

func TestAClientAndAWorkerChangeNoGlobalState(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusUnauthorized)
		w.Write(mustMarshal(problem(http.StatusUnauthorized, "unauthorized")))
	}))
	defer server.Close()
	// The default transport completes its own configuration on first use.
	http.DefaultTransport.(*http.Transport).CloseIdleConnections()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	before := hostState()

	for _, httpClient := range []*http.Client{nil, http.DefaultClient} {
		client, err := NewClient(Config{URLs: []string{server.URL}, HTTPClient: httpClient, Logger: slog.New(slog.DiscardHandler)})
		must(t, err)
		queue := NewQueue[int, int](client, "q")
		_, err = queue.Enqueue(ctx, 1)
		is(t, err, ErrUnauthorized)
		is(t, queue.Work(ctx, func(context.Context, *Task[int]) (int, error) { return 0, nil }, nil), ErrUnauthorized)
		equal(t, hostState(), before)
		client.Close()
	}

	equal(t, hostState(), before)
}

// Such changes precede every test, or cannot be read.
func TestTheLibraryHasNoInitFunctionAndHandlesNoSignals(t *testing.T) {
	forbidden := regexp.MustCompile(`^"(os/signal|expvar|flag|net/http/pprof)"$`)
	for _, pattern := range []string{"*.go", "*/*.go", "*/*/*.go"} {
		paths, err := filepath.Glob(pattern)
		must(t, err)
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			source, err := os.ReadFile(path)
			must(t, err)
			file, err := parser.ParseFile(token.NewFileSet(), path, source, parser.ImportsOnly)
			must(t, err)
			for _, imported := range file.Imports {
				if forbidden.MatchString(imported.Path.Value) {
					t.Errorf("%s imports %s", path, imported.Path.Value)
				}
			}
			if strings.Contains(string(source), "\nfunc init(") {
				t.Errorf("%s has an init function", path)
			}
		}
	}
}
