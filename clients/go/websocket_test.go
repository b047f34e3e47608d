package carillon

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// acceptSocket completes an upgrade. The client's messages become the lines of the exchange, and a ping is "ping".
func (e *exchange) acceptSocket() *exchange {
	client, server := net.Pipe()
	e.stream = server
	go func() {
		defer close(e.lines)
		for {
			switch opcode, payload := readClientFrame(server); opcode {
			case opText:
				e.lines <- payload
			case opPing:
				e.lines <- []byte("ping")
			default:
				return
			}
		}
	}()
	header := http.Header{"Sec-Websocket-Accept": {acceptKey(e.Header.Get("Sec-WebSocket-Key"))}}
	e.response <- &http.Response{StatusCode: 101, Header: header, Body: client}
	return e
}

// readClientFrame returns the opcode 0 at the end of the input.
func readClientFrame(reader io.Reader) (opcode byte, payload []byte) {
	read := func(size uint64) []byte {
		data := make([]byte, size)
		io.ReadFull(reader, data)
		return data
	}
	head := read(2)
	size := uint64(head[1] &^ maskBit)
	if size == 126 {
		size = uint64(binary.BigEndian.Uint16(read(2)))
	} else if size == 127 {
		size = binary.BigEndian.Uint64(read(8))
	}
	mask, payload := read(4), read(size)
	for index := range payload {
		payload[index] ^= mask[index%4]
	}
	return head[0] &^ finalBit, payload
}

func (e *exchange) sendMessage(message []byte) {
	e.stream.Write(append(binary.BigEndian.AppendUint64([]byte{0x81, 127}, uint64(len(message))), message...))
}

func (e *exchange) send(line object) { e.sendMessage(mustMarshal(line)) }

func (e *exchange) closeNormally() { io.WriteString(e.stream, "\x88\x02\x03\xe8") }

func socketWithInput(input string) (*socket, *bytes.Buffer) {
	output := &bytes.Buffer{}
	return newSocket(struct {
		io.ReadCloser
		io.Writer
	}{io.NopCloser(strings.NewReader(input)), output}), output
}

func TestAFragmentedMessageIsJoinedAndAPingIsAnswered(t *testing.T) {
	long := strings.Repeat("x", 256)
	socket, output := socketWithInput("\x01\x03Hel" + "\x89\x02hi" + "\x80\x7e\x01\x00" + long)

	message, err := socket.read()

	must(t, err)
	equal(t, string(message), "Hel"+long)
	opcode, payload := readClientFrame(output)
	equal(t, append(payload, opcode), []byte{'h', 'i', opPong})
}

func TestMessagesOfEachLengthEncodingAreWritten(t *testing.T) {
	for _, size := range []int{0, 125, 126, 65535, 65536} {
		socket, output := socketWithInput("")

		must(t, socket.write(opText, bytes.Repeat([]byte("x"), size)))

		_, payload := readClientFrame(output)
		equal(t, string(payload), strings.Repeat("x", size))
	}
}

func TestInvalidFramesAreErrors(t *testing.T) {
	for input, want := range map[string]string{
		"\x81\x81": "invalid", "\x82\x00": "invalid", "\x80\x00": "invalid", "\xc1\x00": "invalid", "\x89\x7e": "invalid",
		"\x81\x05ab": "EOF", "\x88\x02\x03\xe9": "abnormally", "\x81\x7f" + strings.Repeat("\xff", 8): "exceeds",
	} {
		socket, _ := socketWithInput(input)

		_, err := socket.read()

		contains(t, fmt.Sprint(err), want)
	}
}

func TestAnUpgradeWorksOverTLSWithAClientThatHasATimeoutAndUsesHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if connection, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer connection.Close()
			fmt.Fprintf(connection, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
				"Sec-WebSocket-Accept: %s\r\n\r\n\x81\x02hi", acceptKey(r.Header.Get("Sec-WebSocket-Key")))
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
