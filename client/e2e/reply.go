package e2e

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

// message is a request to one member.
type message struct {
	target    string      // path and query
	header    http.Header // may be nil
	body      []byte      // nil for a GET
	id        string      // the same at all members, which repeat it in a refusal
	minOffset int64       // see e2e.HeaderMinOffset

	sameOffset bool // answers are equal only if their snapshots have one offset
}

func post(path string, request any, parts ...[]byte) message {
	return message{target: path, body: e2e.Encode(request, parts...), id: rand.Text()}
}

// reply is the result of sending a message to one member.
type reply struct {
	from member
	// failure is why the member has given no answer, though it may give one later. A refusal or a "not found" is an
	// answer, and no failure.
	failure error
	status  int
	header  http.Header
	parts   [][]byte // at least one in an answer
	applied int64    // the offset of the snapshot that the answer is from, or -1

	sameOffset bool // as in its message
}

var (
	errMalformed   = errors.New("its answer is malformed")
	errOtherConfig = errors.New("it uses another cluster configuration")
)

// send sends a message to a member. It ignores the cancellation of ctx, since that would close the connection.
func (s *session) send(ctx context.Context, to member, m message) *reply {
	return s.sendVia(ctx, to.link, to, m)
}

func (s *session) sendVia(ctx context.Context, transport http.RoundTripper, to member, m message) *reply {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*s.cfg.AttemptTimeout) // to connect, and for the response
	defer cancel()
	method := http.MethodGet
	if m.body != nil {
		method = http.MethodPost
	}
	req, err := http.NewRequestWithContext(ctx, method, "https://member"+m.target, bytes.NewReader(m.body))
	if err != nil {
		return &reply{from: to, failure: err}
	}
	maps.Copy(req.Header, m.header)
	req.Header["User-Agent"] = []string{cmp.Or(s.cfg.UserAgent, "dsv-client")}
	if m.target != e2e.PathConfig {
		req.Header["X-Request-Id"] = []string{m.id}
	}
	if m.target != e2e.PathConfig && !strings.HasPrefix(m.target, e2e.PathLogin) {
		req.Header[e2e.HeaderCaller] = []string{s.name}
	}
	if m.minOffset > 0 {
		req.Header[e2e.HeaderMinOffset] = []string{strconv.FormatInt(m.minOffset, 10)}
	}
	if s.transport.Wrap != nil {
		transport = s.transport.Wrap(to.name, transport)
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return &reply{from: to, failure: err}
	}
	r := &reply{from: to, status: resp.StatusCode, header: resp.Header, sameOffset: m.sameOffset}
	r.failure = r.read(resp, strings.HasPrefix(m.target, "/e2e/"))
	return r
}

func (r *reply) read(resp *http.Response, inParts bool) error {
	body, err := bodyOf(resp)
	if err != nil {
		return err
	}
	r.parts = [][]byte{body}
	if r.status >= http.StatusInternalServerError || r.status == http.StatusTooManyRequests {
		return r.refusal()
	}
	if r.applied, err = strconv.ParseInt(cmp.Or(r.header.Get(e2e.HeaderApplied), "-1"), 10, 64); err != nil {
		return errMalformed
	}
	if r.status == http.StatusOK && inParts {
		if r.parts, err = e2e.Split(body); err != nil {
			return errMalformed
		}
	}
	return nil
}

func (r *reply) answered() bool { return r.failure == nil }

func (r *reply) succeeded() bool { return r.answered() && r.status == http.StatusOK }

// refusal returns the error that the member has answered with, or nil.
func (r *reply) refusal() error {
	if r.status == http.StatusOK {
		return nil
	}
	var p dsv.Problem
	if e2e.Decode(r.parts[0], &p) != nil {
		return errMalformed
	}
	return p.AsError(r.status)
}

// requireConfig turns an answer into a failure unless it was given under the client's CONFIG.
func (r *reply) requireConfig(c *cluster) *reply {
	if r.answered() && r.header.Get(e2e.HeaderConfig) != c.id {
		r.failure = errOtherConfig
	}
	return r
}

// decode decodes a successful answer of one member, which no other has confirmed, and reports whether that worked. A
// malformed answer becomes a failure.
func (r *reply) decode(message any) bool {
	if r.succeeded() && e2e.Decode(r.parts[0], message) != nil {
		r.failure = errMalformed
	}
	return r.succeeded()
}

func (r *reply) equals(other *reply) bool {
	if r.sameOffset && r.applied != other.applied {
		return false
	}
	sameHolders := r.header.Get(e2e.HeaderHoldersChanged) == other.header.Get(e2e.HeaderHoldersChanged)
	sameKind := r.status == other.status && r.fromSnapshot() == other.fromSnapshot()
	return r.answered() && other.answered() && sameHolders && sameKind && bytes.Equal(r.parts[0], other.parts[0])
}

func (r *reply) fromSnapshot() bool {
	return r.applied >= 0
}

// replies come from distinct members.
type replies []*reply

func (all replies) where(keep func(*reply) bool) replies {
	return lists.FilterMap(all, func(r *reply) (*reply, bool) { return r, keep(r) })
}

// largestEqualSet returns the largest set of equal answers.
func (all replies) largestEqualSet() (most replies) {
	for i, r := range all {
		if len(all)-i <= len(most) {
			break
		}
		if equal := all[i:].where(r.equals); len(equal) > len(most) {
			most = equal
		}
	}
	return most
}

// refusal returns the refusal on which k members agree, or nil.
func (all replies) refusal(k int) error {
	if equal := all.where(func(r *reply) bool { return !r.succeeded() }).largestEqualSet(); len(equal) >= k {
		return equal[0].refusal()
	}
	return nil
}

// showOtherConfig reports whether k members have another CONFIG than the client. A round then need not wait for more
// replies.
func (all replies) showOtherConfig(c *cluster) bool { return lists.Count(all, hasOtherConfig) >= c.Q.K }

func hasOtherConfig(r *reply) bool { return r.failure == errOtherConfig }

// wipe overwrites the shards.
func (all replies) wipe() {
	for _, r := range all {
		if len(r.parts) > 1 {
			crypt.Wipe(r.parts[1:])
		}
	}
}
