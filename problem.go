package dsv

import (
	"cmp"
	"net/http"
	"strings"
	"time"
)

// ProblemType is the media type of an error.
const ProblemType = "application/problem+json"

// Problem is an error on the wire (RFC 9457).
type Problem struct {
	Type       string   `json:"type"`
	Title      string   `json:"title"`
	Status     int      `json:"status"`
	Code       Code     `json:"code"`
	Detail     string   `json:"detail"` // begins with the field where there is one
	Field      string   `json:"field,omitempty"`
	RequestID  string   `json:"request_id"`
	Phase      string   `json:"phase,omitempty"`
	RetryAfter float64  `json:"retry_after,omitempty"` // seconds
	Operation  string   `json:"operation,omitempty"`
	Index      int      `json:"index,omitempty"` // 1-based operation of a batch
	Have       *int     `json:"have,omitempty"`
	Need       int      `json:"need,omitempty"`
	Silent     []string `json:"silent,omitempty"`
	Faults     []Fault  `json:"faults,omitempty"`
	Gone       Gone     `json:"gone,omitempty"`
	MovedTo    string   `json:"moved_to,omitempty"`
}

// titles by code; any other code has its status text.
var titles = map[Code]string{
	CodeInvalid:          "The request is not well-formed",
	CodeUnauthenticated:  "No usable identity",
	CodeDenied:           "Not allowed",
	CodeAdministration:   "Needs an administrator, or a right on the cluster",
	CodeNotFound:         "Not found",
	CodeExists:           "Exists already",
	CodeTooManyUndeletes: "Undeleted too often",
	CodeDestroyed:        "Destroyed for good",
	CodeForgotten:        "No longer known",
	CodeVersionMismatch:  "The version moved on",
	CodeTooLarge:         "Too large",
	CodeIdempotencyReuse: "The idempotency key belongs to another request",
	CodeNotEnoughShards:  "Not enough nodes answer",
	CodeLogUnavailable:   "The log is not available",
	CodeLogDiverged:      "The log does not fit this node's copy",
	CodeWriteQuorum:      "Too few nodes took the write",
	CodeSealed:           "The node is sealed",
	CodeNotReady:         "The node is not ready",
	CodeOutcomeUnknown:   "The outcome is not known yet",
	CodeDiskFull:         "The disk is full",
	CodeProtected:        "Only for end-to-end clients",
	CodeUnprotected:      "Not under a protected prefix",
	CodeLocked:           "The namespace is locked",
	CodeLogClockAhead:    "The log is dated in the future",
	CodePathDecoded:      "The namespace in the path is not encoded",
}

// Problem is e as a caller gets it: without operation, path and cause.
func (e *Error) Problem(requestID string) Problem {
	p := Problem{
		Type: "urn:dsv:problem:" + string(e.Code), Title: cmp.Or(titles[e.Code], http.StatusText(e.Kind.Status())), Status: e.Kind.Status(), Code: e.Code,
		Detail: strings.TrimSpace(e.Field + " " + e.Detail), Field: e.Field, RequestID: requestID, Phase: e.Phase,
		RetryAfter: e.RetryAfter.Seconds(), Operation: e.Operation, Index: e.Index, Silent: e.Silent, Faults: e.Faults,
		Gone: e.Gone, MovedTo: e.MovedTo,
	}
	if e.Detail == "" {
		p.Detail = string(e.Code)
	}
	if e.Need > 0 {
		p.Have, p.Need = &e.Have, e.Need
	}
	return p
}

// AsError is the error that was answered with an HTTP status.
func (p Problem) AsError(status int) *Error {
	e := &Error{
		Kind: KindOfStatus(status), Code: p.Code, Field: p.Field, Detail: p.Detail, Phase: p.Phase,
		RetryAfter: time.Duration(p.RetryAfter * float64(time.Second)), Operation: p.Operation, Index: p.Index,
		Need: p.Need, Silent: p.Silent, Faults: p.Faults, Gone: p.Gone, MovedTo: p.MovedTo,
	}
	if p.Field != "" {
		e.Detail = strings.TrimPrefix(p.Detail, p.Field+" ") // Error.Error names it
	}
	if p.Have != nil {
		e.Have = *p.Have
	}
	return e
}
