package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/control"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/proof"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/store"
)

// SettingScope returns what settings have to be signed for. It needs no token: the last one may be lost or revoked.
func (c *Coordinator) SettingScope() (dsv.SettingScope, error) { return c.rep.SettingScope() }

// settingWait is how long PutSetting waits for members that answer and have not applied the
// setting.
const settingWait = 2 * time.Second

// PutSetting passes on a setting that its author has signed. Every node judges the signature
// where the setting stands in the log. The answer comes when all members that can be reached have
// applied it, and names the others: there a revoked token still counts.
func (c *Coordinator) PutSetting(ctx context.Context, q dsv.Setting) (dsv.SettingApplied, error) {
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	set := &metapb.Setting{Type: q.Type, Id: q.ID, Revision: q.Revision, Value: q.Value, Author: q.Author, Signature: q.Signature}
	revision, stray, err := c.rep.PutSetting(ctx, set)
	if err != nil {
		return dsv.SettingApplied{}, withOp(err, q.Type, "")
	}
	ctx, stop := context.WithTimeout(ctx, settingWait)
	defer stop()
	members := append([]dsv.NodeID{}, c.rep.Members()...) // sorted
	lists.AtOnce(members, func(i int, m dsv.NodeID) {
		if m == c.rep.Node() || c.hasSettings(ctx, m, revision) {
			members[i] = ""
		}
	})
	out := dsv.SettingApplied{Missing: slices.DeleteFunc(members, func(m dsv.NodeID) bool { return m == "" })}
	if stray {
		detail := "no token has this id, and none can be made with it from now on"
		if len(out.Missing) > 0 {
			detail += fmt.Sprintf("; these nodes have not applied that: %v", out.Missing)
		}
		return dsv.SettingApplied{}, withOp(dsv.E(dsv.KindNotFound, dsv.CodeNotFound, detail), q.Type, "")
	}
	return out, nil
}

// hasSettings waits until a member has a revision of the settings. It returns false if the member
// cannot be reached or ctx ends. All callers share one question: anybody can send an old revocation again and again.
func (c *Coordinator) hasSettings(ctx context.Context, m dsv.NodeID, revision uint64) bool {
	for ctx.Err() == nil {
		said, err, _ := c.polling.Do(string(m), func() (any, error) {
			time.Sleep(10 * time.Millisecond)
			ctx, cancel := context.WithTimeout(context.Background(), settingWait) // its first caller may hang up
			defer cancel()
			info, err := c.peers.Info(ctx, m)
			if info.GetSettingsStopped() {
				err = replica.ErrStopped
			}
			return info.GetSettings(), err
		})
		if has := said.(uint64); err != nil || has >= revision {
			return err == nil && has/dsv.LogPlaces == revision/dsv.LogPlaces // else it is of another log
		}
	}
	return false
}

// tokenPage is how many tokens one answer has. With the longest prefixes these take 7 MB.
const tokenPage = 200

// ListTokens lists one page of the tokens whose ids are greater than after, without their text.
// next is the after of the next page, "" on the last.
func (c *Coordinator) ListTokens(_ context.Context, s *Session, after string) (list []dsv.Token, next string, err error) {
	if err := cmp.Or(s.Caller.AllowObserve(), c.rep.CheckIsolation()); err != nil {
		return nil, "", err
	}
	ids := c.rep.Tokens().IDs(after)
	if len(ids) > tokenPage {
		ids, next = ids[:tokenPage], ids[tokenPage-1]
	}
	list = []dsv.Token{}
	err = c.rep.View(func(tx store.Txn) error {
		for _, id := range ids {
			t, err := control.Token(tx, id)
			if err = cmp.Or(err, s.Reserve(4*proto.Size(t))); err != nil {
				return err
			}
			if len(t.GetVerbs()) > 0 { // else it was revoked just now
				list = append(list, auth.Describe(t))
			}
		}
		return nil
	})
	return list, next, err
}

// Command is a request that changes no setting and needs an administrator. It is signed for this
// node's store and one connection, so nobody can use it elsewhere or again.
type Command struct {
	Author     string // the id of the administrator's token
	Signature  []byte
	Connection []byte // 32 bytes of the exporter of its TLS connection
	Text       []byte // what is to be done
}

// Reshare has this node's root key split anew for other keepers or another threshold.
func (c *Coordinator) Reshare(ctx context.Context, m Command, k dsv.KeeperSet) error {
	if err := c.judge(m); err != nil {
		return err
	}
	ctx, cancel := c.deadline(ctx)
	defer cancel()
	return withOp(c.cfg.Reshare(ctx, k), "keepers reshare", "")
}

// Rotate has this node start again with a new root key and an empty store, if the cluster can do
// without it for now.
func (c *Coordinator) Rotate(ctx context.Context, m Command) error {
	if err := c.judge(m); err != nil {
		return err
	}
	return c.cfg.Rotate(func() []string {
		st, err := c.status.Report(ctx)
		if err != nil {
			return []string{err.Error()}
		}
		return st.Members[0].MustRun
	})
}

func (c *Coordinator) judge(m Command) error {
	store := c.rep.StoreID()
	return c.rep.VerifyAdmin(m.Author, func(key []byte) bool {
		return proof.Verify(key, m.Signature, proof.Command, c.rep.ClusterID(), store[:], m.Connection, m.Text)
	})
}

// Status is the cluster as this node sees it.
func (c *Coordinator) Status(ctx context.Context, s *Session) (dsv.Status, error) {
	if err := s.Caller.AllowObserve(); err != nil {
		return dsv.Status{}, err
	}
	return c.status.Report(ctx)
}
