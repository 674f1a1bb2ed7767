package peer

import (
	"context"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/crypt"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/wire"
)

// serveTimeout bounds what one request of a peer may take here.
const serveTimeout = 5 * time.Second

// Serve is the Handler of the pool: it checks the caller's rights and asks the
// replica.
func (p *Peers) Serve(ctx context.Context, from dsv.NodeID, kind byte, req []byte) ([]byte, error) {
	rep := p.rep.Load()
	if rep == nil {
		return nil, errSealed
	}
	if kind == kindFetch { // only judge may wait, and it has a limit of its own
		return p.serveFetch(ctx, rep, req)
	}
	ctx, cancel := context.WithTimeout(ctx, serveTimeout)
	defer cancel()
	switch kind {
	case kindStage:
		return p.serveStage(ctx, rep, from, req)
	case kindRevoke:
		m := new(wire.Revoke)
		err1 := wire.Unmarshal(req, m, 0)
		t, err2 := dsv.TxIDFromBytes(m.Txid)
		if err1 != nil || err2 != nil {
			return nil, errMessage
		}
		return nil, rep.Abort(ctx, from, t)
	case kindHelp:
		q, err := decodeHelp(req)
		if err != nil {
			return nil, err
		}
		parts, err := rep.Help(ctx, from, q)
		if err != nil {
			return nil, err
		}
		return wire.Marshal(&wire.Parts{Parts: parts}), nil
	case kindRemake:
		m := new(wire.Lost)
		if wire.Unmarshal(req, m, 0) != nil {
			return nil, errMessage
		}
		l, err := decodeLost(m)
		if err != nil {
			return nil, err
		}
		return nil, p.Remake(ctx, l)
	case kindInfo:
		return wire.Marshal(p.info(rep)), nil
	}
	return nil, dsv.Invalid("kind", "is not one this node knows")
}

func (p *Peers) serveStage(ctx context.Context, rep *replica.Replica, from dsv.NodeID, req []byte) ([]byte, error) {
	m, err := decodeStage(req)
	defer crypt.Wipe(m.Shards)
	if err == nil {
		err = awaitBook(ctx, rep, m.Proof) // first: a PREPARE takes more memory once it is read
	}
	if err != nil {
		return nil, err
	}
	q := replica.StageRequest{From: from, Shards: m.Shards}
	turn, _ := p.reading.LoadOrStore(from, new(sync.Mutex))
	turn.(*sync.Mutex).Lock()
	if err = ctx.Err(); err == nil { // else nobody waits for it any more
		q.Prepare, err = rep.ReadPrepare(m.Prepare)
	}
	if turn.(*sync.Mutex).Unlock(); err != nil {
		return nil, err
	}
	if q.Msg.GetCaller() != "token:"+m.Proof.GetToken() {
		return nil, dsv.Invalid("caller", "is not who has signed")
	}
	for i, o := range q.Msg.GetOps() {
		verb := auth.VerbsOf(o.Kind)
		if verb == 0 {
			return nil, dsv.Invalid("kind", "is not one this node knows")
		}
		if err := p.judge(ctx, rep, m.Proof, verb, q.Path(i)); err != nil {
			return nil, err
		}
	}
	if len(q.Checks) > 0 {
		if err := p.judge(ctx, rep, m.Proof, auth.Read, dsv.Path{NS: q.NS}); err != nil {
			return nil, err
		}
	}
	ack, err := rep.Stage(ctx, q)
	if err != nil {
		return nil, err
	}
	return wire.Marshal(ack), nil
}

func (p *Peers) serveFetch(ctx context.Context, rep *replica.Replica, req []byte) ([]byte, error) {
	q, proof, err := decodeFetch(req)
	if err != nil {
		return nil, err
	}
	verbs := auth.Verb(proof.GetVerbs())
	if !q.Set.IsZero() && !q.Probe {
		verbs |= auth.Read
	}
	if err := p.judge(ctx, rep, proof, verbs, q.Path); err != nil {
		return nil, err
	}
	a, err := rep.Fetch(ctx, q)
	defer clear(a.Shard)
	if err != nil {
		return nil, err
	}
	return encodeAnswer(a), nil
}

// awaitBook waits until this node knows the tokens that the coordinator has judged by.
func awaitBook(ctx context.Context, rep *replica.Replica, proof *wire.Proof) error {
	if err := rep.CanAuthenticate(); err != nil || rep.Tokens().Revision() >= proof.GetRevision() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, serveTimeout)
	defer cancel()
	if err := rep.WaitApplied(ctx, dsv.Position{Partition: commitlog.Control, Offset: int64(proof.GetRevision()) - 1}); err != nil {
		return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeNotReady, Detail: string(rep.Node()) + " does not know the newest tokens yet: try again, or ask dsvctl status", Err: err}
	}
	return nil
}

// judge decides whether a request may be served, by the caller's own proof, at
// the revision the coordinator judged by or a newer one.
func (p *Peers) judge(ctx context.Context, rep *replica.Replica, proof *wire.Proof, verbs auth.Verb, path dsv.Path) error {
	if verbs == 0 {
		return auth.ErrDenied
	}
	if err := awaitBook(ctx, rep, proof); err != nil {
		return err
	}
	caller, err := rep.Tokens().Judge(rep.ClusterID(), proof.GetToken(), proof.GetStatement(), time.Now().UnixMicro(), rep.OwnStores(rep.PartitionOf(path.NS))...)
	if err != nil {
		return err
	}
	return caller.AllowNamespace(verbs, path.NS)
}

func (p *Peers) info(rep *replica.Replica) *wire.Info {
	st := rep.Stats()
	i := &wire.Info{Shards: st.Shards, Holes: st.Holes, Staged: st.Staged, Settings: rep.Tokens().Revision(), Epoch: rep.Config().Epoch, Whole: rep.Whole(), Owners: rep.Owners(), Changes: rep.RecentChanges(),
		Positions: rep.Positions(), Stalled: rep.Stalled(), Refusing: rep.CanAuthenticate() != nil, Displaced: rep.Displaced(), Level: meta.Level, Clock: time.Now().Unix(), SettingsStopped: rep.Diverged(commitlog.Control) != ""}
	if p.Describe != nil {
		p.Describe(i)
	}
	for _, p := range st.Partitions {
		i.Position += p.Head.Offset + 1
	}
	return i
}
