package carillon

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestSilentAndRefusingIPAddressesAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		live, _ := net.Pipe()
		late, latePeer := net.Pipe()
		connect := func(ip string) (net.Conn, error) {
			switch ip {
			case "silent":
				time.Sleep(time.Minute)
				return late, nil
			case "refusing":
				return nil, net.ErrClosed
			}
			return live, nil
		}
		start := time.Now()

		connection, err := dialFirst([]string{"silent", "refusing", "live"}, connect)

		must(t, err)
		equal(t, connection == live, true)
		equal(t, time.Since(start), dialStagger)
		_, err = latePeer.Read(make([]byte, 1))
		is(t, err, io.EOF)
		_, err = dialFirst([]string{"refusing", "refusing"}, connect)
		is(t, err, net.ErrClosed)
	})
}
