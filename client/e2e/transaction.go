package e2e

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// transaction is one write of the caller, across all its attempts. tests/faults/model/e2e_write.pml is its model.
type transaction struct {
	request.Write
	s            *session
	requestedOps []dsv.Op
	key          string       // the idempotency key as the caller has given it, or the one after the rounds that were overtaken
	suspects     []dsv.NodeID // holders whose response to Begin has led to an invalid PREPARE

	update         request.Update
	distrustsBegin bool // what Begin says of the live version may be stale or false, so the holders have to agree on it

	// A successful run sets these. A write that is skipped as unchanged has no verdict.
	written []dsv.Written
	verdict e2e.Verdict
}

func (t *transaction) run(ctx context.Context) (dsv.BatchResult, error) {
	t.RequestID = cmp.Or(t.RequestID, rand.Text())
	err := t.s.retry(ctx, func(c *cluster) error {
		if err := request.CheckPositions(c.partitionOf(t.NS), t.requestedOps...); err != nil {
			return err
		}
		gateway, begun, err := t.begin(ctx, c)
		if err != nil {
			return err
		}
		if err = t.try(ctx, c, gateway.name, begun); isTransient(err) {
			gateway.markSuspect() // It may have lied, so another one begins the next attempt.
		}
		return err
	})
	if path, missing := t.MissingSecret(err); missing {
		err = t.s.withGone(ctx, path, err)
	}
	if err != nil {
		return dsv.BatchResult{}, withRequestID(err, t.RequestID)
	}
	return dsv.BatchResult{Written: t.written, Position: t.written[0].Position}, nil
}

// withGone adds to the "not found" of a write the reason that a read of that name gives, if the caller may read it.
func (s *session) withGone(ctx context.Context, path dsv.Path, notFound error) error {
	if mayRead, err := s.allowed(ctx, auth.Read, []dsv.Path{path}); err != nil || !mayRead(path) {
		return notFound
	}
	_, err := s.Read(ctx, path, dsv.ReadOptions{}, false)
	reported := cmp.Or(dsv.AsError(err), new(dsv.Error))
	return request.WithGone(notFound, reported.Gone, reported.MovedTo)
}

func (t *transaction) post(path string, request any, parts ...[]byte) message {
	return message{target: path, body: e2e.Encode(request, parts...), id: t.RequestID}
}

// begin gets the inputs of PREPARE from the first holder that answers, and returns that holder. The attempt names it as
// its gateway, although the client sends all messages itself.
func (t *transaction) begin(ctx context.Context, c *cluster) (from member, begun e2e.BeginResponse, _ error) {
	m := t.post(e2e.PathBegin, e2e.Begin{
		Key: e2e.Key{Namespace: t.NS.String(), IdempotencyKey: t.key},
		Ops: lists.Map(t.Ops, func(op request.Op) e2e.Op {
			return e2e.Op{Kind: op.Kind, Key: op.Key.String(), Versions: op.Versions}
		}),
	})
	holders := slices.DeleteFunc(c.holders(t.NS), func(m member) bool { return slices.Contains(t.suspects, m.name) })
	got := t.s.gather(ctx, round{
		members: holders,
		initial: 1,
		send:    func(_ int, to member) *reply { return t.s.send(ctx, to, m).requireConfig(c) },
		done: func(got replies) bool {
			begun = e2e.BeginResponse{}
			return got[len(got)-1].decode(&begun) || got.refusal(c.Q.K) != nil || got.showOtherConfig(c)
		},
	})
	if good := got.where((*reply).succeeded); len(good) > 0 {
		return good[0].from, begun, nil
	}
	return from, begun, cmp.Or(got.refusal(c.Q.K), tooFewForWrite(holders, got, c.Q.W))
}

// try writes once, unless the write repeats an earlier one or would change nothing.
func (t *transaction) try(ctx context.Context, c *cluster, gateway dsv.NodeID, begun e2e.BeginResponse) error {
	if err := t.checkProtected(ctx, c); err != nil {
		return err
	}
	expired := t.CheckExpiries() // Only a repeated write may have an expiry in the past.
	if t.key != "" && t.MayReplay() && (begun.KeyUsed || expired != nil) {
		first, err := t.s.verdictOfKey(ctx, t.NS, t.key)
		if err != nil {
			return err
		}
		if first.Status.State != meta.TxNone {
			return t.replay(ctx, first)
		}
	}
	if expired != nil {
		return expired
	}
	if err := t.refuseRevival(ctx, begun); err != nil {
		return err
	}
	todo, unchanged, compared, err := t.plan(ctx, c, begun)
	if err != nil {
		return err
	}
	if todo == nil {
		t.written = unchanged
		return nil
	}
	a := &attempt{t: t, cluster: c}
	err = a.prepare(ctx, todo, gateway, begun)
	if dsv.KindOf(err) == dsv.KindDenied && compared && !t.distrustsBegin {
		t.distrustsBegin = true // The check needs the right to read, which only one holder may have affirmed.
		return errRetryNow
	}
	if err != nil {
		return t.suspectGateway(c, gateway, err)
	}
	verdict, err := a.commit(ctx)
	if err != nil {
		return err
	}
	return t.applyVerdict(ctx, verdict)
}

// suspectGateway handles an error of prepare. An invalid PREPARE may be the gateway's fault, so it returns errRetryNow
// until k gateways, of which one is honest, have led to an invalid PREPARE.
func (t *transaction) suspectGateway(c *cluster, gateway dsv.NodeID, refusal error) error {
	if dsv.KindOf(refusal) != dsv.KindInvalid {
		return refusal
	}
	t.suspects = append(t.suspects, gateway)
	if len(t.suspects) < c.Q.K {
		return errRetryNow
	}
	return refusal
}

// checkProtected refuses a value outside the protected prefixes, where a gateway could read it, before any shard is
// sent.
func (t *transaction) checkProtected(ctx context.Context, c *cluster) error {
	refusal := auth.CheckEndToEndValue(c.Protected, t.NS)
	if refusal == nil || !slices.ContainsFunc(t.requestedOps, dsv.Op.HasValue) {
		return nil
	}
	if now, err := t.s.refresh(ctx, c); err == nil && now.id != c.id {
		return errRetryNow
	}
	return auth.WithoutExplained(refusal)
}

// applyVerdict ends an attempt with the verdict that k holders have reported.
func (t *transaction) applyVerdict(ctx context.Context, v e2e.Verdict) error {
	st := v.Status
	ours := st.Caller == t.Caller && st.Namespace == t.NS.String()
	switch {
	case !ours, st.Code == meta.CodeOvertaken:
		return errRetryNow
	case st.State == meta.TxCommitted:
		return t.succeed(v)
	case t.WasOvertaken(st):
		t.update.Overtaken()
		return t.startOver(v.Tx)
	case st.DuplicateOf.IsZero():
		return t.Rejection(st)
	case st.Code == dsv.CodeIdempotencyReuse, !t.MayReplay():
		return request.ErrIdempotencyKeyReused
	}
	first, err := agreed[e2e.Verdict](ctx, t.s, dsv.Namespace{}, t.post(e2e.PathOutcome, e2e.Outcome{Operation: st.DuplicateOf.String()}))
	if err != nil {
		return notComparedError(err)
	}
	return t.replay(ctx, first)
}

func (t *transaction) succeed(v e2e.Verdict) error {
	if len(v.Status.Results) != len(t.Ops) {
		return errAgreedMalformed
	}
	t.verdict = v
	t.written = request.Results(t.NS, v.Status, v.Tx, v.Position())
	t.written[0].Labels = v.Labels
	return nil
}
