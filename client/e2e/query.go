package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

func (s *session) Query(ctx context.Context, target string, header http.Header) (http.Header, []byte, error) {
	u, err := url.ParseRequestURI(target)
	if err != nil {
		return nil, nil, dsv.Invalid("path", "does not form a valid URL")
	}
	route, ns, err := routeOf(u)
	if err != nil {
		return nil, nil, err
	}
	m := message{target: target, header: header.Clone(), id: rand.Text()}
	if ns.String() == "-" { // In a path, "-" stands for this header, so the header must repeat it.
		m.header.Set("X-DSV-Namespace", "-")
	}
	switch route {
	case e2e.PathSettings:
		return s.settingScope(ctx)
	case "/v1/ns/watch":
		return s.watchTree(ctx, m, u.Query().Get("below"))
	case "/v1/ns/{ns}/watch":
		return s.watch(ctx, m, ns, u.Query().Get("prefix"))
	case "/v1/ns/{ns}/secrets/{key}/shards":
		key, _ := url.PathUnescape(path.Base(path.Dir(u.EscapedPath()))) // EscapedPath is well-formed.
		return s.shards(ctx, m, ns, key)
	case e2e.PathInherits, e2e.PathEnvironments:
		if err := s.requireInherits(ctx); err != nil {
			return nil, nil, err
		}
	case "/v1/ns/{ns}/mount":
		ns = meta.MountHome(ns)
	}
	a, err := s.agree(ctx, quorumRequest{message: m, ns: ns})
	if err != nil {
		return nil, nil, err
	}
	return a.header(ns), a.equal[0].parts[0], nil
}

// routeOf returns the pattern that a URL matches, and its namespace if it has one.
func routeOf(u *url.URL) (route string, ns dsv.Namespace, err error) {
	segments := strings.Split(u.EscapedPath(), "/")
	matches := func(want, have string) bool { return want == have || strings.HasPrefix(want, "{") }
	for _, route := range append(e2e.NativeRoutes(), e2e.PathSettings) {
		pattern := strings.Split(route, "/")
		if !slices.EqualFunc(pattern, segments, matches) {
			continue
		}
		if i := slices.Index(pattern, "{ns}"); i >= 0 {
			name, _ := url.PathUnescape(segments[i]) // EscapedPath is well-formed.
			ns, err = dsv.ParseNamespace(name)
		}
		return route, ns, err
	}
	return "", ns, client.ErrNeedsGateway
}

// header returns the response headers of the native API. It takes the most cautious values, so that no single member
// can make the answer look fresher than it is.
func (a agreement) header(ns dsv.Namespace) http.Header {
	position := a.equal[0].header.Get("Dsv-Position")
	lag := 0
	for _, r := range a.equal {
		if r.header.Get("Dsv-Position") != position {
			position = ""
		}
		memberLag, _ := strconv.Atoi(r.header.Get("Dsv-Lag")) // It is 0 where there is none.
		lag = max(lag, memberLag)
	}
	if !ns.IsZero() {
		position = dsv.Position{Partition: a.cluster.partitionOf(ns), Offset: a.lowestOffset()}.String()
	}
	return http.Header{"Dsv-Position": {position}, "Dsv-Lag": {strconv.Itoa(lag)}, "Dsv-Level": {fmt.Sprint(a.cluster.Level)}}
}

func (s *session) settingScope(ctx context.Context) (_ http.Header, body []byte, err error) {
	err = s.retry(ctx, func(c *cluster) (err error) {
		body, err = json.Marshal(c.Scope())
		return err
	})
	return nil, body, err
}

// rights returns the caller's verbs on each secret. A path without a key stands for all in and below its namespace.
func (s *session) rights(ctx context.Context, paths []dsv.Path) ([]auth.Verb, error) {
	if len(paths) == 0 {
		return nil, nil
	}
	verbs, err := agreed[[]auth.Verb](ctx, s, dsv.Namespace{}, post(e2e.PathRights, lists.Map(paths, e2e.NameOf)))
	if err == nil && len(verbs) != len(paths) {
		return nil, errAgreedMalformed
	}
	return verbs, err
}

// allowed returns a function that reports whether the caller has a verb on one of paths.
func (s *session) allowed(ctx context.Context, verb auth.Verb, paths []dsv.Path) (func(dsv.Path) bool, error) {
	verbs, err := s.rights(ctx, paths)
	return func(p dsv.Path) bool { return verbs[slices.Index(paths, p)].Has(verb) }, err
}

func (s *session) AllowTree(ctx context.Context, ns dsv.Namespace, names []string) error {
	verbs, err := auth.ParseVerbs(names)
	if err != nil {
		return err
	}
	me, err := s.whoami(ctx)
	if err != nil {
		return err
	}
	caller := auth.CallerWith(me.Rules)
	caller.ID = me.Caller
	caller.Name = me.Name
	if caller.AllowTree(verbs, auth.PrefixOf(ns)) != nil {
		return caller.TreeDenial(verbs, auth.PrefixOf(ns))
	}
	return nil
}

func (s *session) whoami(ctx context.Context) (dsv.Identity, error) {
	return agreed[dsv.Identity](ctx, s, dsv.Namespace{}, message{target: "/v1/whoami", id: rand.Text()})
}
