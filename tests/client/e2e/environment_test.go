package e2e_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
)

// shop is an environment of three layers, and one way to read it.
type shop struct {
	*testing.T
	c               *client.Client
	base, team, own dsv.Namespace
	given           []dsv.Namespace // nil if the layers are recorded
}

// eachWay runs a test at a gateway, at the holders, and at a node that is too old to know environments.
func eachWay(t *testing.T, test func(*shop)) {
	for _, way := range []struct {
		name, root string
		connect    func(testing.TB) *client.Client
		records    bool
	}{
		{"gateway, recorded", "open", ordinary, true},
		{"gateway, given", "open", ordinary, false},
		{"end to end, recorded", "safe", endToEnd, true},
		{"end to end, given", "safe", endToEnd, false},
		{"old node", "open", ofOldNode, false},
	} {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			s := newShop(t, way.connect(t), way.root)
			if way.records {
				s.inherit(s.given...)
			}
			test(s)
		})
	}
}

func newShop(t *testing.T, c *client.Client, root string) *shop {
	tree := fresh(root).String()
	layer := func(name string) dsv.Namespace { return must(dsv.ParseNamespace(tree + "/" + name)) }
	return &shop{T: t, c: c, base: layer("base"), team: layer("team"), own: layer("own"), given: []dsv.Namespace{layer("base"), layer("team")}}
}

var newRoutes = regexp.MustCompile(`/(environment[^/]*|inherits|effect|erase|cluster/secrets)$`)

func trustingTransport(t testing.TB) *http.Transport {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(exported("DSV_CA_PEM"))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(transport.CloseIdleConnections)
	return transport
}

func ofOldNode(t testing.TB) *client.Client {
	return ofOldNodeAs(t, dsv.SecretOf(exported("DSV_TOKEN")))
}

// ofOldNodeAs returns a client whose nodes lack the routes of environments.
func ofOldNodeAs(t testing.TB, token dsv.Secret) *client.Client {
	transport := trustingTransport(t)
	old := roundTripper(func(r *http.Request) (*http.Response, error) {
		if newRoutes.MatchString(r.URL.Path) {
			return unknownToOldNode(), nil
		}
		return transport.RoundTrip(r)
	})
	return must(client.New(client.Config{Endpoints: started.Endpoints(), Token: token, HTTPClient: &http.Client{Transport: old}}))
}

func (s *shop) inherit(layers ...dsv.Namespace) {
	must(s.c.SetInherits(s.Context(), s.own, dsv.InheritsRequest{Inherits: layers}, nil))
	s.given = nil
}

// put gives each key the name of its layer as the value.
func (s *shop) put(layer dsv.Namespace, keys ...string) (last dsv.Written) {
	for _, key := range keys {
		last = must(s.c.Put(s.Context(), in(layer, key), text(path.Base(layer.String())), nil))
	}
	return last
}

// use makes a layer one that has had a secret.
func (s *shop) use(layer dsv.Namespace) {
	s.put(layer, "FORMER")
	must(s.c.Delete(s.Context(), in(layer, "FORMER"), nil))
}

func (s *shop) move(from, to dsv.Path) {
	h := must(s.c.History(s.Context(), from, nil))
	value := must(s.c.Get(s.Context(), from, nil)).Value
	must(s.c.ImportHistory(s.Context(), to, []dsv.Op{{Value: value, Import: &dsv.ImportedVersion{Version: 1, Intervals: h.Versions[0].Intervals}}}))
	must(s.c.Purge(s.Context(), from, &client.WriteOptions{MovedTo: to, IfUnchangedSince: &h.Position}))
}

func (s *shop) options(keys ...string) *dsv.EnvironmentOptions {
	return &dsv.EnvironmentOptions{Inherits: s.given, Keys: lists.Map(keys, func(key string) dsv.Key { return in(s.own, key).Key })}
}

func (s *shop) want(o *dsv.EnvironmentOptions, want string) {
	s.Helper()
	env, err := s.c.Environment(s.Context(), s.own, o)
	got := strings.Join(lists.Map(env.Secrets, func(f dsv.Found) string { return f.Key + "=" + string(f.Value.Reveal()) }), " ")
	if err != nil || got != want {
		s.Errorf("got %q and %v, want %q", got, err, want)
	}
}

func (s *shop) wantRefusal(o *dsv.EnvironmentOptions, words ...string) {
	s.Helper()
	_, err := s.c.Environment(s.Context(), s.own, o)
	wantError(s.T, err, dsv.CodeUnprocessable, words...)
}

func TestTheLastLayerGivesEachKey(t *testing.T) {
	eachWay(t, func(s *shop) {
		s.put(s.base, "A", "B", "C")
		s.put(s.team, "B", "C")
		s.put(s.own, "C")
		s.want(s.options(), "A=base B=team C=own")
		s.want(s.options("C", "A", "NONE"), "A=base C=own")
		if got := must(s.c.GetInherited(s.Context(), in(s.own, "B"), s.options())); got.Namespace != s.team.String() {
			s.Errorf("B comes from %s", got.Namespace)
		}
		_, err := s.c.Get(s.Context(), in(s.own, "B"), nil)
		wantError(s.T, err, dsv.CodeNotFound)
		_, err = s.c.GetInherited(s.Context(), in(s.own, "NONE"), s.options())
		wantError(s.T, err, dsv.CodeNotFound, s.base.String())
	})
}

func TestOnlyADeleteOrAMoveDownUncoversAValue(t *testing.T) {
	eachWay(t, func(s *shop) {
		ctx := s.Context()
		s.put(s.base, "DELETED", "DESTROYED", "MOVED", "PURGED")
		s.put(s.own, "ALONE", "DELETED", "DESTROYED", "DOWN", "MOVED", "PURGED")
		must(s.c.Delete(ctx, in(s.own, "DELETED"), nil))
		must(s.c.Purge(ctx, in(s.own, "ALONE"), nil))
		s.move(in(s.own, "DOWN"), in(s.team, "DOWN"))
		s.want(s.options(), "DELETED=base DESTROYED=own DOWN=own MOVED=own PURGED=own")
		if got := must(s.c.ListEnvironment(ctx, s.own, s.options("ALONE"))).Missing; len(got) != 1 || got[0].Gone != dsv.GonePurged {
			s.Errorf("missing: %+v", got)
		}

		must(s.c.DestroyAll(ctx, in(s.own, "DESTROYED"), nil))
		must(s.c.Purge(ctx, in(s.own, "PURGED"), nil))
		s.move(in(s.own, "MOVED"), in(s.own, "RENAMED"))
		s.wantRefusal(s.options(), "2 more")
		for _, key := range []string{"DESTROYED", "MOVED", "PURGED"} {
			s.wantRefusal(s.options(key), in(s.own, key).String()+" was "+strings.ToLower(key), "delete it")
		}
		if got := must(s.c.ListEnvironment(ctx, s.own, s.options())); len(got.Faults) != 3 || len(got.Secrets) != 3 {
			s.Errorf("the list has %+v", got)
		}
		s.put(s.own, "PURGED")
		must(s.c.Delete(ctx, in(s.own, "PURGED"), nil))
		s.want(s.options("PURGED"), "PURGED=base")

		if s.given == nil {
			purge := dsv.PlannedChange{Op: dsv.OpPurge, Keys: s.options("PURGED").Keys}
			if got := must(s.c.Effect(ctx, s.own, purge)).Environments[0].Keys[0]; got.After != s.base {
				s.Errorf("the purge of a deleted override has the effect %+v", got)
			}
			must(s.c.Purge(ctx, in(s.own, "PURGED"), nil))
			s.want(s.options("PURGED"), "PURGED=base")
			must(s.c.Purge(ctx, in(s.own, "DESTROYED"), nil))
			s.wantRefusal(s.options("DESTROYED"), "was purged")
		}
	})
}

func TestAnExpiredOverrideHidesTheLowerValue(t *testing.T) {
	eachWay(t, func(s *shop) {
		s.use(s.team)
		s.put(s.base, "K")
		written := must(s.c.Put(s.Context(), in(s.own, "K"), text("own"), &client.WriteOptions{TTL: time.Second}))
		time.Sleep(time.Until(written.Expires.Time))
		s.wantRefusal(s.options(), "has expired")
		then := s.options("K")
		then.At = written.Expires.Time
		s.wantRefusal(then, "had expired")
		must(s.c.Put(s.Context(), in(s.own, "K"), text("new"), nil))
		s.wantRefusal(then, "had expired")
	})
}

func TestAnEarlierTimeHasItsOwnLayersAndVersions(t *testing.T) {
	eachWay(t, func(s *shop) {
		s.use(s.team)
		s.put(s.base, "A", "B", "LATE")
		elsewhere := fresh(path.Dir(s.own.String()))
		s.put(elsewhere, "LATE")
		s.put(s.own, "B")
		then := s.options()
		then.At = time.Now()
		then.Pinned = true
		s.put(s.own, "A")
		s.move(in(elsewhere, "LATE"), in(s.own, "LATE"))
		if s.given == nil {
			s.inherit()
		}
		s.want(then, "A=base B=own LATE=base")
		must(s.c.Purge(s.Context(), in(s.own, "B"), nil))
		s.wantRefusal(then, "had a value at that time")
	})
}

func TestALastLayerThatNeverHadASecretMustBeRecorded(t *testing.T) {
	eachWay(t, func(s *shop) {
		s.put(s.base, "K")
		s.use(s.team)
		for _, o := range []*dsv.EnvironmentOptions{s.options(), s.options("K")} {
			if s.given == nil {
				s.want(o, "K=base")
				continue
			}
			_, err := s.c.Environment(s.Context(), s.own, o)
			wantError(s.T, err, dsv.CodeUnusedLayer, s.own.String())
		}
	})
}

func TestALowerLayerThatNeverHadASecretIsRefused(t *testing.T) {
	eachWay(t, func(s *shop) {
		s.put(s.base, "K")
		s.put(s.own, "OWN")
		for _, o := range []*dsv.EnvironmentOptions{s.options(), s.options("K")} {
			_, err := s.c.Environment(s.Context(), s.own, o)
			wantError(s.T, err, dsv.CodeUnusedLayer, s.team.String())
		}
		s.use(s.team)
		s.want(s.options(), "K=base OWN=own")
	})
}

func TestANamespaceInUseCannotRecordAMisspeltLayer(t *testing.T) {
	for root, c := range map[string]*client.Client{"open": ordinary(t), "safe": endToEnd(t)} {
		s := newShop(t, c, root)
		s.put(s.base, "K")
		s.put(s.own, "OWN")
		_, err := c.SetInherits(t.Context(), s.own, dsv.InheritsRequest{Inherits: s.given}, nil)
		wantError(t, err, dsv.CodeUnusedLayer, s.team.String())
		s.want(nil, "OWN=own")
		must(c.SetInherits(t.Context(), s.team, dsv.InheritsRequest{}, nil))
		s.inherit(s.given...)
		s.want(nil, "K=base OWN=own")
	}
}

func TestAnEffectSaysWhatAChangeWillDo(t *testing.T) {
	eachWay(t, func(s *shop) {
		s.put(s.base, "SHARED", "OVERRIDDEN")
		s.put(s.own, "OVERRIDDEN")
		for _, c := range []struct {
			layer, movedTo dsv.Namespace
			op             dsv.OpKind
			key, want      string
		}{
			{layer: s.own, op: dsv.OpPut, key: "SHARED", want: "base own false"},
			{layer: s.own, op: dsv.OpPut, key: "NEW", want: ". own false"},
			{layer: s.base, op: dsv.OpPut, key: "OVERRIDDEN", want: "own own false"},
			{layer: s.base, op: dsv.OpPurge, key: "SHARED", want: "base . false"},
			{layer: s.own, op: dsv.OpDelete, key: "OVERRIDDEN", want: "own base false"},
			{layer: s.own, op: dsv.OpDestroy, key: "OVERRIDDEN", want: "own . true"},
			{layer: s.own, op: dsv.OpPurge, key: "OVERRIDDEN", movedTo: s.team, want: "own team false"},
		} {
			change := dsv.PlannedChange{Op: c.op, Keys: s.options(c.key).Keys, MovedTo: c.movedTo}
			if s.given != nil {
				change.Unrecorded = [][]dsv.Namespace{{s.base, s.team, s.own}}
			}
			e := must(s.c.Effect(s.Context(), c.layer, change)).Environments[0].Keys[0]
			if got := fmt.Sprint(path.Base(e.Before.String()), " ", path.Base(e.After.String()), " ", e.Fault != ""); got != c.want {
				s.Errorf("%s of %s in %s: got %s, want %s", c.op, c.key, c.layer, got, c.want)
			}
		}
	})
}

func TestAWatchSeesEveryLayerAndTheList(t *testing.T) {
	eachWay(t, func(s *shop) {
		s.use(s.team)
		cursor := must(s.c.WatchEnvironment(s.Context(), s.own, s.given, "")).Cursor
		next := func() dsv.EnvironmentChanges {
			for {
				got := must(s.c.WatchEnvironment(s.Context(), s.own, s.given, cursor))
				if cursor = got.Cursor; got.Reset || len(got.Changes) > 0 {
					return got
				}
			}
		}
		for _, layer := range []dsv.Namespace{s.base, s.own} {
			s.put(layer, "K")
			if got := next(); len(got.Changes) != 1 || got.Changes[0].Namespace != layer.String() {
				s.Errorf("got %+v, want a change in %s", got, layer)
			}
		}
		if s.given == nil {
			s.inherit(s.team)
			if got := next(); !got.Reset || len(got.Layers) != 2 {
				s.Errorf("got %+v, want other layers", got)
			}
		}
		_, err := s.c.WatchEnvironment(s.Context(), s.own, s.given, "nonsense")
		wantError(s.T, err, dsv.CodeInvalid, "cursor")
	})
}

func TestTheRecordOfLayers(t *testing.T) {
	for root, c := range map[string]*client.Client{"open": ordinary(t), "safe": endToEnd(t)} {
		s, ctx := newShop(t, c, root), t.Context()
		s.put(s.base, "A", "B")
		s.put(s.own, "B")
		plan := must(c.SetInherits(ctx, s.own, dsv.InheritsRequest{Inherits: s.given, DryRun: true}, nil))
		if len(plan.Keys) != 1 || plan.Keys[0].After != s.base || must(c.Inheritance(ctx, s.own, nil)).Recorded {
			t.Errorf("the dry run has the result %+v", plan)
		}
		s.inherit(s.base)
		s.inherit(s.base)
		must(c.SetLimits(ctx, s.own, dsv.LimitsChange{MaxVersions: new(int64(0))}, nil))
		_, err := c.Environment(ctx, s.own, &dsv.EnvironmentOptions{Inherits: []dsv.Namespace{s.team}})
		wantError(t, err, dsv.CodeOtherLayers, s.base.String())
		if got := must(c.Environments(ctx, dsv.EnvironmentsOptions{Layer: s.base})).Environments; len(got) != 1 || got[0].Namespace != s.own {
			t.Errorf("the users of the layer are %+v", got)
		}
		must(c.SetInherits(ctx, s.own, dsv.InheritsRequest{Remove: true}, nil))
		s.want(nil, "B=own")
		history := must(c.NamespaceHistory(ctx, s.own, nil)).Entries
		if len(history) != 3 || history[0].Inherits.Recorded || history[1].Inherits.Inherits[0] != s.base || history[1].Author == "" {
			t.Errorf("the history is %+v", history)
		}
		_, err = c.SetInherits(ctx, s.own, dsv.InheritsRequest{Inherits: []dsv.Namespace{s.own}}, nil)
		wantError(t, err, dsv.CodeInvalid, "itself")
	}
}

func TestATemplateReadsThroughRecordedLayers(t *testing.T) {
	for root, c := range map[string]*client.Client{"open": ordinary(t), "safe": endToEnd(t)} {
		s := newShop(t, c, root)
		s.put(s.base, "A", "B", "LOST")
		s.put(s.own, "B", "LOST")
		must(c.Put(t.Context(), in(s.base, "A"), text("second"), nil))
		must(c.Purge(t.Context(), in(s.own, "LOST"), nil))
		s.use(s.team)
		s.inherit(s.given...)
		file := fmt.Sprintf("A=secret(A)\nOLD=secret(A@-1)\nB=secret(B)\nOWN=secret(%s:A | default \"none\")\nC=enc('new')\n", s.own)
		got, err := c.Env(t.Context(), s.own, dsv.EnvRequest{Text: []byte(file)}, nil)
		if want := "A=second\nOLD=base\nB=own\nOWN=none\nC=new\n"; err != nil || got.Rendered != want {
			t.Errorf("got %q and %v, want %q", got.Rendered, err, want)
		}
		_, err = c.Env(t.Context(), s.own, dsv.EnvRequest{Text: []byte(`L=secret(LOST | default "none")`)}, nil)
		if e := dsv.AsError(err); e == nil || len(e.Faults) != 1 || !strings.Contains(e.Faults[0].Detail, "was purged") {
			t.Errorf("got %v", err)
		}
	}
}

func TestProtectedAndOtherLayersDoNotMix(t *testing.T) {
	_, err := endToEnd(t).SetInherits(t.Context(), fresh("safe"), dsv.InheritsRequest{Inherits: []dsv.Namespace{fresh("open")}}, nil)
	wantError(t, err, dsv.CodeUnprotected)
	_, err = ordinary(t).SetInherits(t.Context(), fresh("open"), dsv.InheritsRequest{Inherits: []dsv.Namespace{fresh("safe")}}, nil)
	wantError(t, err, dsv.CodeProtected)
}

// fill stores 200 secrets, spread over the layers.
func (s *shop) fill(layers ...dsv.Namespace) {
	ops := map[dsv.Namespace][]dsv.Op{}
	for i := range 200 {
		layer := layers[i%len(layers)]
		ops[layer] = append(ops[layer], dsv.Op{Kind: dsv.OpPut, Key: in(layer, fmt.Sprint("KEY_", i)).Key, Value: text(strings.Repeat("v", 40))})
	}
	for layer, batch := range ops {
		must(s.c.Batch(context.Background(), layer, batch, nil))
	}
}

// BenchmarkEnvironment reads 200 secrets in turns from one namespace and from three layers, and reports the ratio.
func BenchmarkEnvironment(b *testing.B) {
	for root, c := range map[string]*client.Client{"open": ordinary(b), "safe": endToEnd(b)} {
		flat, layered := newShop(nil, c, root), newShop(nil, c, root)
		flat.fill(flat.own)
		layered.fill(layered.base, layered.team, layered.own)
		must(c.SetInherits(b.Context(), layered.own, dsv.InheritsRequest{Inherits: layered.given}, nil))
		b.Run(root, func(b *testing.B) {
			var took [2]time.Duration
			for b.Loop() {
				for i, s := range []*shop{flat, layered} {
					began := time.Now()
					if env := must(c.Environment(b.Context(), s.own, nil)); len(env.Secrets) != 200 {
						b.Fatalf("got %d secrets", len(env.Secrets))
					}
					took[i] += time.Since(began)
				}
			}
			b.ReportMetric(took[0].Seconds()*1000/float64(b.N), "ms/flat")
			b.ReportMetric(float64(took[1])/float64(took[0]), "layered/flat")
		})
	}
}
