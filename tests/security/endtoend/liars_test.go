package endtoend

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/base/crypt"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/e2etest"
)

// exchange is a request as a member sees it, inside TLS.
type exchange struct {
	*http.Request
	member dsv.NodeID
	body   []byte
	next   http.RoundTripper
}

// truth passes the request to the real member.
func (x exchange) truth() e2etest.Reply {
	req := x.Clone(x.Context())
	req.ContentLength = int64(len(x.body))
	if len(x.body) > 0 {
		req.Body = io.NopCloser(bytes.NewReader(x.body))
	}
	a, err := e2etest.ReadReply(x.next.RoundTrip(req))
	if err != nil {
		return unavailable(x)
	}
	return a
}

// behavior answers in the place of a member.
type behavior func(exchange) e2etest.Reply

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// transport gives all requests of a client to the behavior.
func (b behavior) transport() e2e.Transport {
	return e2e.Transport{Wrap: func(member dsv.NodeID, next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(req *http.Request) (*http.Response, error) {
			body, err := io.ReadAll(req.Body)
			return b(exchange{req, member, body, next}).HTTPResponse(), err
		})
	}}
}

// deceived returns a client to which some members lie, on the paths that begin with one of paths. The liars are
// the first members that it asks there, so it cannot miss them by chance.
func (s *site) deceived(t *testing.T, count int, lie behavior, paths ...string) *client.Client {
	return connect(t, s.pinned, withLiars(t, count, lie, paths...))
}

// withLiars returns the transport of such a client.
func withLiars(t *testing.T, count int, lie behavior, paths ...string) e2e.Transport {
	var mu sync.Mutex
	var liars []dsv.NodeID
	lies := func(member dsv.NodeID) bool {
		mu.Lock()
		defer mu.Unlock()
		if len(liars) < count && !slices.Contains(liars, member) {
			liars = append(liars, member)
		}
		return slices.Contains(liars, member)
	}
	t.Cleanup(func() {
		mu.Lock()
		defer mu.Unlock()
		if len(liars) == 0 {
			t.Errorf("nobody was asked for %v, so nobody has lied", paths)
		}
	})
	return behavior(func(x exchange) e2etest.Reply {
		matches := func(path string) bool { return strings.HasPrefix(x.URL.Path, path) }
		if slices.ContainsFunc(paths, matches) && lies(x.member) {
			return lie(x)
		}
		return x.truth()
	}).transport()
}

func unavailable(exchange) e2etest.Reply {
	return e2etest.Reply{Status: http.StatusServiceUnavailable, Header: http.Header{}}
}

// says answers with a body under the active CONFIG, and does not ask the member.
func (s *site) says(status int, body []byte) behavior {
	return func(exchange) e2etest.Reply {
		return e2etest.Reply{Status: status, Header: http.Header{protocol.HeaderConfig: {s.Config.ID()}}, Body: body}
	}
}

func (s *site) refuses(kind dsv.Kind, code dsv.Code) behavior {
	problem := dsv.E(kind, code, "a liar says so").Problem("")
	return s.says(problem.Status, crypt.Must(json.Marshal(problem)))
}

// edits changes the message of a true answer, and the parts after it.
func edits[M any](edit func(x exchange, message *M, parts [][]byte)) behavior {
	return func(x exchange) e2etest.Reply {
		a := x.truth()
		message := new(M)
		if parts, err := e2etest.Decode(a.Body, message); err == nil {
			edit(x, message, parts)
			a.Body = protocol.Encode(message, parts...)
		}
		return a
	}
}

// withHeader changes a header of the behavior's answers.
func (b behavior) withHeader(name, value string) behavior {
	return func(x exchange) e2etest.Reply {
		a := b(x)
		a.Header = a.Header.Clone()
		a.Header.Set(name, value)
		return a
	}
}

// replaces changes a text in true answers.
func replaces(old, with string) behavior {
	return func(x exchange) e2etest.Reply {
		a := x.truth()
		a.Body = bytes.ReplaceAll(a.Body, []byte(old), []byte(with))
		return a
	}
}

func replays(answers map[dsv.NodeID]e2etest.Reply) behavior {
	return func(x exchange) e2etest.Reply { return answers[x.member] }
}
