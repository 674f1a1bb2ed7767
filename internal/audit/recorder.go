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
type Recorder struct {
	log       *Log
	address   string
	requestID string
	isScan    bool

	mu       sync.Mutex
	request  Entry // what Finish records
	recorded bool
	failed   bool // a failure was recorded
}

// NewRecorder returns the recorder for a request from a client's address.
func (l *Log) NewRecorder(address, requestID string) *Recorder {
	if l == nil {
		return nil
	}
	return &Recorder{log: l, address: address, requestID: requestID}
}

// MarkScan gives the request's reads the detail [ScanDetail]. Call it before the recorder is shared.
func (r *Recorder) MarkScan() {
	if r != nil {
		r.isScan = true
	}
}

type recorderKey struct{}

// WithRecorder returns a context that carries r, for requests that have no session.
func WithRecorder(ctx context.Context, r *Recorder) context.Context {
	return context.WithValue(ctx, recorderKey{}, r)
}

// RecorderFrom returns the recorder that ctx carries, or nil.
func RecorderFrom(ctx context.Context) *Recorder {
	r, _ := ctx.Value(recorderKey{}).(*Recorder)
	return r
}

// Annotate adds what is now known of the request: its caller, operation, path or detail. Zero fields of e change nothing.
func (r *Recorder) Annotate(e Entry) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.request.Caller = cmp.Or(e.Caller, r.request.Caller)
	r.request.Operation = cmp.Or(e.Operation, r.request.Operation)
	r.request.Path = cmp.Or(e.Path, r.request.Path)
	r.request.Detail = cmp.Or(e.Detail, r.request.Detail)
	r.request.Change = cmp.Or(e.Change, r.request.Change)
}

// Record completes the entries in place, and records them as parts of the request. If the node cannot record, the request
// goes on: the holders have their own records, and a finding tells the operator.
func (r *Recorder) Record(entries ...Entry) { _ = r.record(entries) }

func (r *Recorder) record(entries []Entry) error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	for i := range entries {
		e := &entries[i]
		e.Caller = r.request.Caller
		e.Address = r.address
		e.RequestID = r.requestID
		if r.isScan && e.Operation == dsv.AuditRead {
			e.Detail = ScanDetail
		}
		if e.Operation != dsv.AuditCompare && e.Outcome != dsv.AuditSuperseded {
			r.recorded = true
			r.failed = r.failed || e.Outcome != ""
		}
	}
	r.mu.Unlock()
	return r.log.Record(entries...)
}

// RecordShards is Record for the shards that this holder gives to the request's end-to-end client. After an error it
// must give none.
func (r *Recorder) RecordShards(entries ...Entry) error {
	for i := range entries {
		entries[i].Operation = dsv.AuditRead
		entries[i].GivenTo = EndToEndClient
	}
	return r.record(entries)
}

// OmitSuccess makes Finish record only a failure. It is for a request that is one step of an action that is recorded later.
func (r *Recorder) OmitSuccess() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recorded = true
}

// Route describes a request of which nothing else is known.
type Route struct {
	Method, Pattern string
	Write           bool
}

// Finish ends a request with an outcome, which is empty for success. It leaves out a success that has changed nothing
// and for which no operation was named, such as a request for the status.
func (r *Recorder) Finish(route Route, outcome dsv.Code) {
	if r == nil {
		return
	}
	r.mu.Lock()
	e := r.request
	covered := r.failed || r.recorded && outcome == ""
	r.mu.Unlock()
	routine := e.Operation == "" && outcome == "" && !route.Write
	if covered || routine {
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
	r.Record(e)
}
