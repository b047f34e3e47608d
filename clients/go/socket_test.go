package carillon

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/coder/websocket"
)

type pipeWriter struct {
	*httptest.ResponseRecorder
	connection net.Conn
}

func (w pipeWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return w.connection, bufio.NewReadWriter(bufio.NewReader(w.connection), bufio.NewWriter(w.connection)), nil
}

// acceptSocket completes an upgrade. The client's messages become the lines of the exchange, and a ping is "ping".
func (e *exchange) acceptSocket() *exchange {
	client, server := net.Pipe()
	e.stream = server
	writer := pipeWriter{httptest.NewRecorder(), server}
	onPing := func(context.Context, []byte) (isAnswered bool) {
		e.lines <- []byte("ping")
		return false
	}
	connection, err := websocket.Accept(writer, e.Request, &websocket.AcceptOptions{OnPingReceived: onPing})
	must(e.t, err)
	connection.SetReadLimit(-1)
	go func() {
		defer close(e.lines)
		defer connection.CloseNow()
		for {
			_, message, err := connection.Read(context.Background())
			if err != nil {
				return
			}
			e.lines <- message
		}
	}()
	e.response <- &http.Response{StatusCode: 101, Header: writer.Header(), Body: client}
	return e
}

func (e *exchange) sendMessage(message []byte) {
	e.stream.Write(append(binary.BigEndian.AppendUint64([]byte{0x81, 127}, uint64(len(message))), message...))
}

func (e *exchange) send(line object) { e.sendMessage(mustMarshal(line)) }

func (e *exchange) closeNormally() { io.WriteString(e.stream, "\x88\x02\x03\xe8") }

func TestAMessageMayBeLargeButNotExceedTheLimit(t *testing.T) {
	scenario(t, "a", func(t *testing.T, n *network) {
		opened := background(func() (*socket, error) { return n.client.upgrade(t.Context(), "http://a", "/v1/stream") })
		e := n.expect("GET a/v1/stream").acceptSocket()
		socket := (<-opened).value
		go func() {
			e.sendMessage([]byte(strings.Repeat("x", messageBytesMax)))
			e.sendMessage([]byte(strings.Repeat("x", messageBytesMax+1)))
		}()

		message, err := socket.read()
		_, exceeded := socket.read()

		must(t, err)
		equal(t, len(message), messageBytesMax)
		is(t, exceeded, websocket.ErrMessageTooBig)
	})
}

func TestAnUpgradeWorksOverTLSWithAClientThatHasATimeoutAndUsesHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if connection, err := websocket.Accept(w, r, nil); err == nil {
			defer connection.CloseNow()
			connection.Write(context.Background(), websocket.MessageText, []byte("hi"))
		}
	}))
	server.EnableHTTP2, server.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	server.Client().Timeout = requestTimeout
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	client, err := Connect(ctx, Config{URLs: []string{server.URL}, HTTPClient: server.Client()})
	must(t, err)

	socket, err := client.upgrade(ctx, server.URL, "/v1/stream")

	must(t, err)
	message, err := socket.read()
	must(t, err)
	equal(t, string(message), "hi")
}
