// Package carillon is the Go client for Carillon, a highly available job scheduler and queue.
//
// [Connect] returns a [Client], and [OpenQueue] a typed [Queue]. Producers call [Queue.Enqueue], and workers
// [Queue.Work]. For several kinds of work in one queue, declare each with [NewType]. Payloads and results are encoded
// with encoding/json.
//
// Clients and queues are safe for concurrent use. Requests are retried across server restarts and leader elections
// with the same idempotency key, so each call takes effect at most once.
//
// Package carillontest tests producers and handlers without a server.
package carillon
