// Makes workers use NATS instead of HTTP. Build it together with your program:
//
//	go mod init worker && go get github.com/nats-io/nats.go
//	go build -o resize resize.go worker.go ask_by_nats.go
//	NATS_URL=nats://127.0.0.1:4222 CARILLON_CLUSTER=dev ./resize
package main

import (
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

func init() {
	Ask = askByNats
}

var connection = sync.OnceValues(func() (*nats.Conn, error) {
	return nats.Connect(os.Getenv("NATS_URL"), nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true))
})

func askByNats(call []byte, timeout time.Duration) (status int, answer []byte, err error) {
	nc, err := connection()
	if err != nil {
		return 0, nil, err
	}
	request := nats.NewMsg("carillon." + variable("CARILLON_CLUSTER", "dev") + ".api.job.work")
	request.Data = call
	if token := os.Getenv("CARILLON_TOKEN"); token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	reply, err := nc.RequestMsg(request, timeout)
	if err != nil {
		return 0, nil, err
	}
	// A successful response has no error code.
	status, _ = strconv.Atoi(reply.Header.Get("Nats-Service-Error-Code"))
	return status, reply.Data, nil
}
