package carillon

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"
)

// NoJitter is the value of Jitter that disables jitter. Zero leaves the field unset.
const NoJitter = -1

// RetryPolicy is a run's own retry policy. Each field that is set replaces that part of the job's policy.
type RetryPolicy struct {
	// Delay is the first delay. Each further one is Factor times the previous one, up to MaxDelay. If Delay is negative,
	// retries start at once.
	Delay    time.Duration
	Factor   float64
	MaxDelay time.Duration
	// Jitter is the fraction, up to 1, by which each delay is shortened at most, or [NoJitter].
	Jitter float64
	// On lists the outcomes that are retried, such as "failed", "timed-out" and "lost".
	On []string
	// Node selects the node of a retry, with the values of the job field retry.node.
	Node string
}

// over returns a new policy, with the fields of base that p does not set. Either may be nil.
func (p *RetryPolicy) over(base *RetryPolicy) *RetryPolicy {
	if p == nil && base == nil {
		return nil
	}
	p, base = cmp.Or(p, base), cmp.Or(base, p)
	on := p.On
	if on == nil {
		on = base.On
	}
	return &RetryPolicy{
		Delay:    cmp.Or(p.Delay, base.Delay),
		Factor:   cmp.Or(p.Factor, base.Factor),
		MaxDelay: cmp.Or(p.MaxDelay, base.MaxDelay),
		Jitter:   cmp.Or(p.Jitter, base.Jitter),
		On:       slices.Clone(on),
		Node:     cmp.Or(p.Node, base.Node),
	}
}

// wireRetry is a retry policy as the API represents it.
type wireRetry struct {
	Delay    *duration `json:"delay,omitempty"`
	Factor   float64   `json:"factor,omitempty"`
	MaxDelay duration  `json:"max_delay,omitempty"`
	Jitter   *float64  `json:"jitter,omitempty"`
	On       []string  `json:"on,omitzero"`
	Node     string    `json:"node,omitempty"`
}

// MarshalJSON writes the policy as the API expects it, so that it can also be the field "retry" in Fields.
func (p RetryPolicy) MarshalJSON() ([]byte, error) {
	wire := wireRetry{Factor: p.Factor, MaxDelay: duration(p.MaxDelay), Jitter: wireJitter(p.Jitter), On: p.On, Node: p.Node}
	if p.Delay != 0 {
		wire.Delay = new(duration(max(p.Delay, 0)))
	}
	return json.Marshal(wire)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (p *RetryPolicy) UnmarshalJSON(data []byte) error {
	var wire wireRetry
	if err := json.Unmarshal(data, &wire); err != nil {
		return err
	}
	*p = RetryPolicy{Factor: wire.Factor, MaxDelay: time.Duration(wire.MaxDelay), On: wire.On, Node: wire.Node}
	if wire.Delay != nil {
		p.Delay = cmp.Or(time.Duration(*wire.Delay), -1)
	}
	if wire.Jitter != nil {
		p.Jitter = cmp.Or(*wire.Jitter, NoJitter)
	}
	return nil
}

// wireJitter returns nil if the jitter is not set.
func wireJitter(jitter float64) *float64 {
	switch jitter {
	case 0:
		return nil
	case NoJitter:
		return new(float64)
	}
	return &jitter
}
