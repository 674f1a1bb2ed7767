// Package apitest serves the API over real TLS in front of a gateway in
// memory, for tests of what stands above the gateway: routes, client,
// dsvctl. Callers and requests are checked by the real code; versions, intervals
// and conditions are kept in the simplest way, without shards, log or peers.
package apitest

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// Epoch is the instant of the first write; each write is a second later.
var Epoch = time.Date(2026, 1, 31, 0, 0, 0, 0, time.UTC)

type version struct {
	dsv.Version
	value []byte
}

// Gateway is a gateway in memory, safe for concurrent use.
type Gateway struct {
	mu      sync.Mutex
	offset  int64
	secrets map[dsv.Path][]version
	changed map[dsv.Path]int64 // the offset of its newest change
	tokens  map[string]*metapb.Token
	done    map[string]dsv.Written // by idempotency key
	calls   map[string]int
	fail    func(op string) error
	state   dsv.Status
	outcome string

	LastMeta gateway.Meta    // of the last write
	LastRead dsv.ReadOptions // of the last Get or Head
}

// New returns an empty gateway that has no tokens.
func New() *Gateway {
	return &Gateway{secrets: map[dsv.Path][]version{}, tokens: map[string]*metapb.Token{}, done: map[string]dsv.Written{},
		changed: map[dsv.Path]int64{}, calls: map[string]int{}, outcome: dsv.Committed}
}

// Token makes a token for verbs under prefixes and returns its text.
func (c *Gateway) Token(verbs auth.Verb, prefixes ...string) string {
	t := auth.NewToken()
	q, err := auth.Issue(t, auth.TokenRequest{Name: "test", Verbs: verbs.Names(), Prefixes: prefixes})
	if err != nil {
		panic(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.put(q)
	return string(t.Text().Reveal())
}

// put makes or removes a token.
func (c *Gateway) put(q *metapb.Setting) {
	delete(c.tokens, q.Id)
	if len(q.Value) == 0 {
		return
	}
	t := new(metapb.Token)
	if err := proto.Unmarshal(q.Value, t); err != nil {
		panic(err)
	}
	t.CreatedUs, t.CreatedBy = Epoch.UnixMicro(), "token:"+q.Author
	if t.LifeUs > 0 {
		t.ExpiresUs = t.CreatedUs + t.LifeUs
	}
	c.tokens[q.Id] = t
}

func (c *Gateway) tokenSet() *auth.TokenSet {
	var grants []auth.Grant
	for _, t := range c.tokens {
		g, err := auth.FromProto(t)
		if err != nil {
			panic(err)
		}
		grants = append(grants, g)
	}
	return auth.NewTokenSet(1, grants)
}

// FailWith installs f, which runs before every call with that call's name ("create", "get", …). An error from f fails
// the call. A nil f removes the hook.
func (c *Gateway) FailWith(f func(op string) error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fail = f
}

// SetStatus sets what Status returns.
func (c *Gateway) SetStatus(s dsv.Status) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state = s
}

// SetOutcome sets the state that Operation reports for every operation.
func (c *Gateway) SetOutcome(state string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outcome = state
}

// Count returns how many calls with that name got through. The name "" counts all of them.
func (c *Gateway) Count(op string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if op != "" {
		return c.calls[op]
	}
	sum := 0
	for _, n := range c.calls {
		sum += n
	}
	return sum
}

// enter locks c for a call and counts it, or fails it. The caller unlocks.
func (c *Gateway) enter(op string) error {
	c.mu.Lock()
	if c.fail != nil {
		if err := c.fail(op); err != nil {
			return err
		}
	}
	c.calls[op]++
	return nil
}

func (c *Gateway) position() dsv.Position { return dsv.Position{Partition: 3, Offset: c.offset} }

var (
	errExists   = dsv.E(dsv.KindConflict, dsv.CodeExists, "the secret exists")
	errNotFound = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no such secret")
	errGone     = dsv.E(dsv.KindGone, dsv.CodeDestroyed, "the version was destroyed")
	errMoved    = dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, "the live version is another")
)

// Authenticate implements an interface of api.Gateway, as do all that follow.
func (c *Gateway) Authenticate(_ context.Context, proof dsv.Secret) (*gateway.Session, error) {
	t, err := auth.ParseToken(proof.Reveal())
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	signer := auth.NewSigner("test", t)
	caller, err := c.tokenSet().Authenticate(signer, time.Now().UnixMicro())
	return &gateway.Session{Caller: caller, Signer: signer}, err
}

func (c *Gateway) Write(_ context.Context, s *gateway.Session, ns dsv.Namespace, op dsv.Op, m gateway.Meta) (dsv.Written, error) {
	if err := s.CheckWrite(ns, op, m); err != nil {
		return dsv.Written{}, err
	}
	err := c.enter(string(op.Kind))
	defer c.mu.Unlock()
	if err != nil {
		return dsv.Written{}, err
	}
	c.LastMeta = m
	if w, ok := c.done[m.IdempotencyKey]; ok {
		return w, nil
	}
	if err := c.precondition(ns, op); err != nil {
		return dsv.Written{}, err
	}
	w := c.apply(s, ns, op, m)
	if m.IdempotencyKey != "" {
		c.done[m.IdempotencyKey] = w
	}
	return w, nil
}

func (c *Gateway) Batch(_ context.Context, s *gateway.Session, ns dsv.Namespace, ops []dsv.Op, m gateway.Meta) (out dsv.BatchResult, err error) {
	if err := s.CheckBatch(ns, ops, m); err != nil {
		return out, err
	}
	if s.ChargeMemory == nil {
		return out, errors.New("the session counts no memory")
	}
	err = c.enter("batch")
	defer c.mu.Unlock()
	if err != nil {
		return out, err
	}
	for i, op := range ops {
		if err := c.precondition(ns, op); err != nil {
			return out, dsv.AtIndex(err, i+1)
		}
	}
	c.LastMeta = m
	for _, op := range ops {
		if op.Kind == dsv.OpGet {
			f, _ := c.find(dsv.Path{NS: ns, Key: op.Key}, dsv.ReadOptions{Version: op.Version})
			out.Found = append(out.Found, f)
		} else {
			out.Written = append(out.Written, c.apply(s, ns, op, m))
		}
	}
	out.Position = c.position()
	return out, nil
}

func live(list []version) bool {
	return len(list) > 0 && list[len(list)-1].State == dsv.VersionCurrent
}

// precondition returns why the log would reject an operation, or nil.
func (c *Gateway) precondition(ns dsv.Namespace, op dsv.Op) error {
	p := dsv.Path{NS: ns, Key: op.Key}
	list := c.secrets[p]
	current := uint64(0)
	if live(list) {
		current = uint64(len(list))
	}
	switch {
	case op.Kind == dsv.OpGet:
		_, err := c.find(p, dsv.ReadOptions{Version: op.Version})
		return err
	case live(list) && (op.Kind == dsv.OpCreate || op.Kind == dsv.OpUndelete):
		return errExists
	case !live(list) && (op.Kind == dsv.OpUpdate || op.Kind == dsv.OpDelete), list == nil && !op.HasValue():
		return errNotFound
	case op.Kind == dsv.OpUndelete && list[len(list)-1].State == dsv.VersionDestroyed:
		return errGone
	case op.IfVersion != nil && *op.IfVersion != current:
		return errMoved
	}
	return nil
}

func (c *Gateway) apply(s *gateway.Session, ns dsv.Namespace, op dsv.Op, m gateway.Meta) dsv.Written {
	p := dsv.Path{NS: ns, Key: op.Key}
	list := c.secrets[p]
	out := dsv.Written{Namespace: ns.String(), Key: op.Key.String(), Version: uint64(len(list))}
	if op.HasValue() && live(list) && s.Can(gateway.OnSecret(auth.Read, p)) && bytes.Equal(list[len(list)-1].value, op.Value.Reveal()) {
		out.Unchanged, out.Position = true, c.position()
		return out
	}
	at := dsv.Time{Time: Epoch.Add(time.Duration(c.offset) * time.Second)}
	c.offset++
	c.changed[p] = c.offset
	out.Position, out.Operation = c.position(), dsv.TxID{Partition: 3, T0: c.offset}.String()
	hit := func(v uint64) bool { return op.Kind != dsv.OpDestroy || op.All || slices.Contains(op.Versions, v) }
	if last := len(list) - 1; live(list) && hit(list[last].Version.Version) {
		list[last].State, list[last].Intervals[len(list[last].Intervals)-1].To = dsv.VersionPast, at
		if !op.HasValue() {
			out.PreviousValidTo = at
		}
	}
	switch op.Kind {
	case dsv.OpUndelete:
		v := &list[len(list)-1]
		v.State, v.Intervals = dsv.VersionCurrent, append(v.Intervals, dsv.Interval{From: at})
		out.ValidFrom = at
	case dsv.OpDestroy:
		out.Version = 0
		for i := range list {
			if hit(list[i].Version.Version) {
				list[i].State, list[i].value = dsv.VersionDestroyed, nil
			}
		}
	case dsv.OpCreate, dsv.OpUpdate, dsv.OpPut:
		out.Version, out.ValidFrom = uint64(len(list)+1), at
		c.secrets[p] = append(list, version{value: bytes.Clone(op.Value.Reveal()), Version: dsv.Version{Version: out.Version, State: dsv.VersionCurrent,
			Intervals: []dsv.Interval{{From: at}}, RequestedAt: dsv.Time{Time: m.RequestedAt}, Author: s.Caller.ID, PaddedSize: 64}})
	}
	return out
}

func (c *Gateway) Status(context.Context, *gateway.Session) (dsv.Status, error) {
	err := c.enter("status")
	defer c.mu.Unlock()
	return c.state, err
}

func (c *Gateway) Reshare(_ context.Context, _ gateway.Command, k dsv.KeeperSet) error {
	err := c.enter("keepers reshare")
	defer c.mu.Unlock()
	c.state.Keepers = nil
	for _, t := range k.Keepers {
		c.state.Keepers = append(c.state.Keepers, dsv.KeeperStatus{Keeper: t.Keeper, Addr: t.Addr, Reachable: true, Holds: true})
	}
	return err
}

func (c *Gateway) Rotate(context.Context, gateway.Command) error {
	defer c.mu.Unlock()
	return c.enter("keys rotate")
}

func (c *Gateway) SettingScope() (dsv.SettingScope, error) {
	err := c.enter("settings")
	defer c.mu.Unlock()
	return dsv.SettingScope{Cluster: c.state.Cluster, Config: c.state.Cluster}, err
}

func (c *Gateway) PutSetting(_ context.Context, s dsv.Setting) (dsv.SettingApplied, error) {
	err := c.enter(s.Type)
	defer c.mu.Unlock()
	q := &metapb.Setting{Type: s.Type, Id: s.ID, Revision: s.Revision, Value: s.Value, Author: s.Author, Signature: s.Signature}
	if err == nil {
		err = c.tokenSet().VerifyAdmin(s.Author, Epoch.UnixMicro(), func(key []byte) bool { return auth.VerifySetting(key, c.state.Cluster, q) })
	}
	if err == nil && s.Revision == 2 && c.tokens[s.ID] == nil {
		err = errNotFound
	}
	if err == nil {
		c.put(q)
	}
	return dsv.SettingApplied{Missing: []dsv.NodeID{}}, err
}

func (c *Gateway) ListTokens(context.Context, *gateway.Session, dsv.TokenQuery) (dsv.TokenPage, error) {
	err := c.enter("token list")
	defer c.mu.Unlock()
	out := []dsv.Token{}
	for _, id := range slices.Sorted(maps.Keys(c.tokens)) {
		out = append(out, auth.Describe(c.tokens[id]))
	}
	return dsv.TokenPage{Tokens: out}, err
}

// VerifyStore needs two requests, as a long reload does, and finds one difference.
func (c *Gateway) VerifyStore(_ context.Context, _ *gateway.Session, reload uint64) (dsv.StoreReport, error) {
	err := c.enter("store verify")
	defer c.mu.Unlock()
	report := dsv.StoreReport{Node: c.state.Node, Reload: 7}
	if reload == report.Reload {
		report.Done = true
		report.Differences = 1
		report.Drift = []dsv.Drift{{Kind: dsv.DriftExtra, Type: auth.TokenType, ID: "0123456789abcdef"}}
	}
	return report, err
}

// AuthenticateScraper implements api.Authenticator.
func (c *Gateway) AuthenticateScraper(ctx context.Context, token dsv.Secret) (*gateway.Session, error) {
	return c.Authenticate(ctx, token)
}
