package dsv

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Kind is the class of an error. Each kind has one HTTP status, on which server and client agree.
type Kind uint8

// The kinds. The zero kind is an internal error.
const (
	KindInternal Kind = iota
	KindInvalid
	KindUnauthenticated
	KindDenied
	KindNotFound
	KindMethodNotAllowed
	KindConflict
	KindGone
	KindPrecondition
	KindTooLarge
	KindUnsupportedMedia
	KindUnprocessable
	KindTooMany
	KindUnavailable
	KindUnknownOutcome
	KindDiskFull
)

// statuses holds the HTTP status of each kind.
var statuses = [...]int{
	KindInternal:         http.StatusInternalServerError,
	KindInvalid:          http.StatusBadRequest,
	KindUnauthenticated:  http.StatusUnauthorized,
	KindDenied:           http.StatusForbidden,
	KindNotFound:         http.StatusNotFound,
	KindMethodNotAllowed: http.StatusMethodNotAllowed,
	KindConflict:         http.StatusConflict,
	KindGone:             http.StatusGone,
	KindPrecondition:     http.StatusPreconditionFailed,
	KindTooLarge:         http.StatusRequestEntityTooLarge,
	KindUnsupportedMedia: http.StatusUnsupportedMediaType,
	KindUnprocessable:    http.StatusUnprocessableEntity,
	KindTooMany:          http.StatusTooManyRequests,
	KindUnavailable:      http.StatusServiceUnavailable,
	KindUnknownOutcome:   http.StatusGatewayTimeout,
	KindDiskFull:         http.StatusInsufficientStorage,
}

// Status is the HTTP status of the kind.
func (k Kind) Status() int {
	if int(k) < len(statuses) {
		return statuses[k]
	}
	return http.StatusInternalServerError
}

// KindOfStatus is the inverse of Status; an unknown status is KindInternal.
func KindOfStatus(status int) Kind { return Kind(max(slices.Index(statuses[:], status), 0)) }

// Code is the stable identifier of an error, `code` in a problem document.
type Code string

// The codes.
const (
	CodeInternal         Code = "internal"
	CodeInvalid          Code = "invalid"
	CodeUnauthenticated  Code = "unauthenticated"
	CodeDenied           Code = "denied"
	CodeAdministration   Code = "administration" // 403: about a right that is not on secrets; the detail says which
	CodeNotFound         Code = "not_found"
	CodeMethodNotAllowed Code = "method_not_allowed"
	CodeExists           Code = "exists"             // 409: create or undelete of a live secret
	CodeTooManyUndeletes Code = "too_many_undeletes" // 409: of one version
	CodeDestroyed        Code = "destroyed"          // 410
	CodeForgotten        Code = "forgotten"          // 410: an operation older than 24 h of log time
	CodeVersionMismatch  Code = "version_mismatch"
	CodeTooLarge         Code = "too_large"
	CodeUnsupportedMedia Code = "unsupported_media_type"
	CodeIdempotencyReuse Code = "idempotency_key_reused" // 422
	CodeUnprocessable    Code = "unprocessable"
	CodeTooMany          Code = "too_many_requests"
	CodeNotEnoughShards  Code = "not_enough_shards"
	CodeLogUnavailable   Code = "log_unavailable"
	CodeLogDiverged      Code = "log_diverged"
	CodeWriteQuorum      Code = "write_quorum"
	CodeSealed           Code = "sealed"
	CodeNotReady         Code = "not_ready"
	CodeOutcomeUnknown   Code = "outcome_unknown"
	CodeDiskFull         Code = "disk_full"

	CodeExpired          Code = "expired"           // 404: the last version has expired
	CodeDeleted          Code = "deleted"           // 404: the version was deleted, and can be undeleted
	CodeCASRequired      Code = "cas_required"      // 412: the write must say which version it expects
	CodeRevisionMismatch Code = "revision_mismatch" // 412: of a secret's metadata
	CodeTooManyLabels    Code = "too_many_labels"   // 409
	CodeImporting        Code = "importing"         // 409: the import of the secret is not complete

	CodeProtected   Code = "protected"   // 403: only end-to-end callers are served under this prefix
	CodeUnprotected Code = "unprotected" // 403: end-to-end callers write values only under a protected prefix

	CodeLocked Code = "locked" // 403: the namespace has Limits.NoDestroy

	// These are for a path that no route has. They say nothing about a secret, so package client reports them with
	// KindInternal.
	CodeNoRoute     Code = "no_route"     // 400, or 404 outside the API
	CodePathDecoded Code = "path_decoded" // 400: the namespace has a plain "/", as when a proxy decodes %2F

	CodeNotEmpty  Code = "not_empty" // 409: an erase would leave secrets in or below the namespace
	CodeInherited Code = "inherited" // 409: an erase would take secrets from an environment that stays

	CodeLogClockAhead Code = "log_clock_ahead" // 422: the log is dated in the future, so the result would be wrong

	CodeOtherLayers      Code = "other_layers"       // 409: the environment has recorded other layers than the request names
	CodeUnusedLayer      Code = "unused_layer"       // 404: the last of the layers that the request names has never had a secret
	CodeReadersLockedOut Code = "readers_locked_out" // 409: a reader of the environment may not read one of its new layers
)

// Codes returns the codes above. A later release may answer with others.
func Codes() []Code {
	return []Code{
		CodeInternal, CodeInvalid, CodeUnauthenticated, CodeDenied, CodeAdministration, CodeNotFound,
		CodeMethodNotAllowed, CodeExists, CodeTooManyUndeletes, CodeDestroyed, CodeForgotten, CodeVersionMismatch,
		CodeTooLarge, CodeUnsupportedMedia, CodeIdempotencyReuse, CodeUnprocessable, CodeTooMany,
		CodeNotEnoughShards, CodeLogUnavailable, CodeLogDiverged, CodeWriteQuorum, CodeSealed, CodeNotReady,
		CodeOutcomeUnknown, CodeDiskFull, CodeExpired, CodeDeleted, CodeCASRequired, CodeRevisionMismatch,
		CodeTooManyLabels, CodeImporting, CodeProtected, CodeUnprotected, CodeLocked, CodeNoRoute,
		CodePathDecoded, CodeNotEmpty, CodeInherited, CodeLogClockAhead, CodeOtherLayers, CodeUnusedLayer,
		CodeReadersLockedOut,
	}
}

// Phases of a failed write (`phase` in a problem document).
const (
	PhaseOrdering = "ordering" // the log did not answer; nothing took effect
	PhaseWriting  = "writing"  // too few holders stored the write; nothing took effect
)

// Error is the one error type. Programs should decide only by Kind, Code and Gone; the other fields are for display. An
// Error never holds a value, a key or a token.
type Error struct {
	Kind       Kind
	Code       Code
	Op         string        // what was being done: "create", "log.append"
	Path       string        // namespace:key, or ""
	Field      string        // the offending field of bad input
	Detail     string        // a sentence, without the field
	Phase      string        // PhaseOrdering, PhaseWriting or ""
	RetryAfter time.Duration // > 0 where a retry can help
	Operation  string        // the TxID, as text, if the operation's outcome can be looked up
	Index      int           // 1-based operation of a batch, 0 = none
	Have, Need int           // shards or acknowledgements
	Silent     []string      // holders that did not answer
	Faults     []Fault       // every fault of a text with many lines
	Err        error         // cause, may be nil; never shown to a client

	Gone    Gone   // with CodeNotFound
	MovedTo string // with GoneMoved: NAMESPACE:KEY, if the caller may see that name
}

// Fault is one of several faults of one request.
type Fault struct {
	Line   int    `json:"line,omitempty"`
	Name   string `json:"name,omitempty"`
	Code   Code   `json:"code"`
	Detail string `json:"detail"`
}

func (e *Error) Error() string {
	parts := []string{e.Op, e.Path, cmp.Or(strings.TrimSpace(e.Field+" "+e.Detail), string(e.Code))}
	if e.Err != nil {
		parts = append(parts, e.Err.Error())
	}
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ": ")
}

func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target has the same kind, and the same code unless its code is empty. So errors.Is can match an
// error against a template.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Kind == e.Kind && (t.Code == "" || t.Code == e.Code)
}

// Invalid returns the error for bad input. field names the input, and detail says what to do.
func Invalid(field, detail string) *Error {
	return &Error{Kind: KindInvalid, Code: CodeInvalid, Field: field, Detail: detail}
}

// E returns an error with a kind, a code and a sentence as its detail.
func E(kind Kind, code Code, detail string) *Error {
	return &Error{Kind: kind, Code: code, Detail: detail}
}

// AtIndex returns a copy of err with the 1-based index of the batch operation that it is about.
func AtIndex(err error, index int) error {
	e := *AsError(err)
	e.Index = index
	return &e
}

// AsError returns err as *Error; anything else becomes an internal error that
// wraps it. AsError(nil) is nil.
func AsError(err error) *Error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	return &Error{Kind: KindInternal, Code: CodeInternal, Err: err}
}

// CodeOf is AsError(err).Code, "" for nil.
func CodeOf(err error) Code { return cmp.Or(AsError(err), &Error{}).Code }

// KindOf is AsError(err).Kind. Use it only on an error that is not nil, since nil gives KindInternal.
func KindOf(err error) Kind { return cmp.Or(AsError(err), &Error{}).Kind }

// ErrBootstrapKeeperUnreachable means that a node without a root key did not reach all of its keepers in time, so it
// did not create one. dsvnode then exits with code 2.
var ErrBootstrapKeeperUnreachable = errors.New("the node has no root key yet, and cannot make one without all of its keepers")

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

// titles has the title of each code. Any other code has the text of its HTTP status.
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
	CodeNoRoute:          "No such route",
}

// Problem returns e as a client gets it: without Op, Path and Err.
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

// AsError converts a problem document that came with an HTTP status to an Error.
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

// Gone says why a name that had a value no longer has one. It goes with CodeNotFound, and is
// empty for a secret that never existed or was only deleted. A later release may add reasons.
type Gone string

// The reasons. For a read at an earlier time, the first two are about the secret that had a value then.
const (
	GonePurged    Gone = "purged"
	GoneMoved     Gone = "moved"
	GoneDestroyed Gone = "destroyed" // its last version was destroyed while it was live
)

// Phrase returns words such as "was moved to shop:KEY". movedTo may be empty.
func (g Gone) Phrase(movedTo string) string {
	if movedTo == "" {
		return "was " + string(g)
	}
	return "was " + string(g) + " to " + movedTo
}

// Move says that a secret which had a key of the listed namespace has another name now.
type Move struct {
	Key string `json:"key"`
	To  string `json:"to"` // NAMESPACE:KEY, after all its moves
}

// Exposure says how far compromised nodes have exposed a version.
type Exposure string

// The exposures. The empty one is none.
const (
	ExposureNear Exposure = "near" // attackers lack only one shard to read it
	ExposureRead Exposure = "read" // attackers have enough shards to read it
)
