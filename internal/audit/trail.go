package audit

import (
	"cmp"
	"context"
	"sync"

	"github.com/dsvault/dsv"
)

// Recorder makes the gateway's audit records of one request. The gateway records each fetch, write and denial as it
// happens. Finish records the request itself unless those records already cover it, so no route can forget to.
//
// It is safe for concurrent use. A nil Recorder records nothing.
type Trail struct {
	log       *Log
	address   string
	requestID string

	mu       sync.Mutex
	request  Entry // what Finish records
	recorded bool
	failed   bool // a failure was recorded
}

// NewRecorder returns the recorder for a request from a client's address.
func (l *Log) Begin(address, requestID string) *Trail {
	if l == nil {
		return nil
	}
	return &Trail{log: l, address: address, requestID: requestID}
}

type trailKey struct{}

// WithRecorder returns a context that carries r, for requests that have no session.
func WithTrail(ctx context.Context, t *Trail) context.Context {
	return context.WithValue(ctx, trailKey{}, t)
}

// RecorderFrom returns the recorder that ctx carries, or nil.
func TrailOf(ctx context.Context) *Trail {
	t, _ := ctx.Value(trailKey{}).(*Trail)
	return t
}

// Annotate adds what is now known of the request: its caller, operation, path or detail. Zero fields of e change nothing.
func (t *Trail) Describe(e Entry) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.request.Caller = cmp.Or(e.Caller, t.request.Caller)
	t.request.Operation = cmp.Or(e.Operation, t.request.Operation)
	t.request.Path = cmp.Or(e.Path, t.request.Path)
	t.request.Detail = cmp.Or(e.Detail, t.request.Detail)
}

// Record completes the entries in place, and records them as parts of the request. If the node cannot record, the request
// goes on: the holders have their own records, and a finding tells the operator.
func (t *Trail) Record(entries ...Entry) { _ = t.record(entries) }

func (t *Trail) record(entries []Entry) error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	for i := range entries {
		e := &entries[i]
		e.Caller = t.request.Caller
		e.Address = t.address
		e.RequestID = t.requestID
		if e.Operation != dsv.AuditCompare && e.Outcome != dsv.AuditSuperseded {
			t.recorded = true
			t.failed = t.failed || e.Outcome != ""
		}
	}
	t.mu.Unlock()
	return t.log.Record(entries...)
}

// RecordShards is Record for the shards that this holder gives to the request's end-to-end client. After an error it
// must give none.
func (t *Trail) RecordShards(entries ...Entry) error {
	for i := range entries {
		entries[i].Operation = dsv.AuditRead
		entries[i].GivenTo = Client
	}
	return t.record(entries)
}

// OmitSuccess makes Finish record only a failure. It is for a request that is one step of an action that is recorded later.
func (t *Trail) OmitSuccess() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recorded = true
}

// Route describes a request of which nothing else is known.
type Route struct {
	Method, Pattern string
	Write           bool
}

// Finish ends a request with an outcome, which is empty for success. It leaves out a success that has changed nothing
// and for which no operation was named, such as a request for the status.
func (t *Trail) Finish(route Route, outcome dsv.Code) {
	if t == nil {
		return
	}
	t.mu.Lock()
	e := t.request
	told := t.failed || t.recorded && outcome == ""
	t.mu.Unlock()
	routine := e.Operation == "" && outcome == "" && !route.Write
	if told || routine {
		return
	}
	e.Outcome = outcome
	switch {
	case e.Operation == "":
		e.Operation = dsv.AuditRequest
		e.Detail = route.Method + " " + route.Pattern
	case e.Operation == dsv.AuditRead && outcome == "": // No shard was fetched.
		e.Operation = dsv.AuditMetadata
	}
	t.Record(e)
}
