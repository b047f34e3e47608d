//go:build ignore

// Makes the worker poll over NATS instead of HTTP. Build it together with resize.go:
//
//	go get github.com/nats-io/nats.go
//	go build resize.go nats_transport.go
//	NATS_URL=nats://127.0.0.1:4222 CARILLON_CLUSTER=dev ./resize
package main

import (
	"bytes"
	"cmp"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"

	"github.com/nats-io/nats.go"
)

func init() {
	connection, err := nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true))
	if err != nil {
		log.Fatal(err)
	}
	config.HTTPClient = &http.Client{Transport: natsTransport{connection}}
}

// natsTransport carries only a worker's polls. Rejecting the stream makes the worker fall back to them.
type natsTransport struct{ connection *nats.Conn }

func (t natsTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Body != nil {
		defer request.Body.Close()
	}
	if request.URL.Path != "/v1/work" {
		return &http.Response{StatusCode: http.StatusNotImplemented, Body: http.NoBody}, nil
	}
	message := nats.NewMsg("carillon." + cmp.Or(os.Getenv("CARILLON_CLUSTER"), "dev") + ".api.job.work")
	var err error
	if message.Data, err = io.ReadAll(request.Body); err != nil {
		return nil, err
	}
	if token := request.Header.Get("Authorization"); token != "" {
		message.Header.Set("Authorization", token)
	}
	reply, err := t.connection.RequestMsgWithContext(request.Context(), message)
	if err != nil {
		return nil, err
	}
	// A successful response has no error code.
	status, _ := strconv.Atoi(reply.Header.Get("Nats-Service-Error-Code"))
	return &http.Response{StatusCode: cmp.Or(status, http.StatusOK), Body: io.NopCloser(bytes.NewReader(reply.Data))}, nil
}
