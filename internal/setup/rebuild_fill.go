package setup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/internal/state"
	"github.com/dsvault/dsv/internal/store/badger"
)

// newLog is a log whose topics were made just now.
type newLog struct {
	*commitlog.Log
	cfg     commitlog.Config
	used    int              // see Runner.used
	configs []*metapb.Config // that have counted
	now     meta.Config      // the newest of them
}

// used returns the highest number of a log for which this directory has signed a CONFIG, 0 for none. No number is
// taken twice, even if its topics are gone: with the CONFIG of a run that broke off, a node could open the new log
// before old tokens are revoked there.
func (r *Runner) used() (int, error) {
	text, err := os.ReadFile(r.lay.used())
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	n, err2 := strconv.Atoi(strings.TrimSpace(string(text)))
	return n, local(r.lay.used(), cmp.Or(err, err2))
}

func (l *newLog) begin(ctx context.Context, cfg commitlog.Config, key ed25519.PrivateKey) (err error) {
	l.cfg = cfg
	l.Log, l.cfg.Generation, err = recovery.Begin(ctx, cfg, l.now, key, l.used)
	return logError("topics", err)
}

// fill writes the state of all partitions. The control topic comes last: with it the log is
// complete, and nodes follow it.
func (l *newLog) fill(ctx context.Context, next *metapb.Config, filled *auth.Setting, from [][]*reported) error {
	if err := l.chain(ctx, next); err != nil {
		return err
	}
	g, filling := errgroup.WithContext(ctx)
	data := len(from) - 1
	for i := range data {
		g.Go(func() error { return l.fillOne(filling, dsv.Partition(i), from[i]) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if err := appendConfigs(ctx, l.Log, controlOnly, next); err != nil {
		return err
	}
	if err := appendSetting(ctx, l.Log, filled); err != nil {
		return err
	}
	return l.fillOne(ctx, commitlog.Control, from[data])
}

// chain writes the CONFIGs that have counted, and next into all but the control topic. It fails if somebody has put another in the
// place of one of them: that partition would never take next, nor any later CONFIG. A practice restore signs a rival even of next.
func (l *newLog) chain(ctx context.Context, next *metapb.Config) error {
	if err := appendConfigs(ctx, l.Log, l.Partitions(), l.configs...); err != nil {
		return err
	}
	if err := appendConfigs(ctx, l.Log, dataPartitions(l.Log), next); err != nil {
		return err
	}
	all := make([]meta.Config, len(l.configs)+2) // by epoch
	for i, c := range append(slices.Clip(l.configs), next) {
		all[i+1], _ = meta.Accept(all[i], c)
	}
	reader, err := commitlog.Open(ctx, l.cfg)
	if err != nil {
		return logError("topics", err)
	}
	defer func() { _ = reader.Close() }()
	return scan(ctx, reader, l.Partitions(), func(_ commitlog.Record, m *metapb.Record) (bool, error) {
		for i := 2; i < len(all) && m.GetConfig() != nil; i++ {
			if c, void := meta.Accept(all[i-1], m.GetConfig()); void == meta.VoidTooOld || void == "" && (c.Places == nil || c.Generation == l.cfg.Generation) && c.Sum != all[i].Sum {
				return true, conflict("the new log", "somebody who has the log key has copied a CONFIG into it that does not count: keep him from Kafka, and run this again")
			}
		}
		return false, nil
	})
}

// fillOne writes the state of a partition, which each node of from has. If one sends something else, the
// next one is asked.
func (l *newLog) fillOne(ctx context.Context, p dsv.Partition, from []*reported) error {
	var errs []error
	for _, n := range from {
		err := l.fillState(ctx, p, n)
		if err == nil || ctx.Err() != nil {
			return err
		}
		errs = append(errs, fmt.Errorf("the state of partition %d that %s sends: %w", p, n.ID, err))
	}
	return errors.Join(errs...)
}

// fillState writes the state that a node sends.
func (l *newLog) fillState(ctx context.Context, p dsv.Partition, from *reported) error {
	configured := false
	return from.state(ctx, p, func(piece *metapb.State) error {
		if configured = configured || meta.HasConfigRow(p, piece); !configured && len(piece.GetRest()) == 0 {
			return errors.New("it has no CONFIG, so anybody could bring one of their own")
		}
		if _, err := state.ValidateChunk(p, piece, l.configs, l.now, l.cfg.Generation); err != nil {
			return err
		}
		return recovery.Append(ctx, l.Log, &metapb.Record{Body: &metapb.Record_State{State: piece}}, p)
	})
}

// state calls each with every piece of the state that the node has reported for a partition.
func (n *reported) state(ctx context.Context, p dsv.Partition, each func(*metapb.State) error) error {
	want := n.Places[min(int(p), len(n.Places)-1)].Sum[:] // the control topic is the last
	var last []byte
	return n.source.Rows(ctx, recovery.State, p, func(piece *metapb.State) error {
		var ok bool
		if want, ok = meta.NextPiece(piece, want); !ok {
			return errors.New("it is not the state that the node has reported")
		}
		for _, r := range piece.GetRows() { // else nodes would store other rows than those that are judged here
			if !state.InSnapshot(p, r.GetKey()) || bytes.Compare(r.GetKey(), last) <= 0 {
				return errors.New("it has a row twice, or one of another partition")
			}
			last = r.GetKey()
		}
		return each(piece)
	})
}

// revokeOld revokes the tokens in the settings of a backup, but for those to keep. It must come before
// anybody sees the CONFIG that makes this log: until that one, no token can make others.
func (l *newLog) revokeOld(ctx context.Context, from *reported, keep []string, key ed25519.PrivateKey) error {
	var old []string
	if err := from.state(ctx, commitlog.Control, func(piece *metapb.State) error {
		ids, err := state.ValidateChunk(commitlog.Control, piece, l.configs, l.now, l.cfg.Generation)
		old = append(old, ids...)
		return err
	}); err != nil {
		return fmt.Errorf("the settings that %s sends: %w", from.ID, err)
	}
	old = slices.DeleteFunc(old, func(id string) bool { return slices.Contains(keep, id) })
	if err := appendConfigs(ctx, l.Log, controlOnly, l.configs...); err != nil { // they bring key into force
		return err
	}
	for _, id := range old {
		s := auth.Revocation(id)
		auth.SignAs(auth.Operator, key, l.Scope, s) // not for the cluster, which may live on elsewhere
		if err := appendSetting(ctx, l.Log, s); err != nil {
			return err
		}
	}
	return nil
}

// checkNodes names those that have answered and could not follow a new log where this run makes it. If the old one is to be
// closed, that is an error: writes wait until the nodes follow the new log. generation is that of its topics, 0 before they are made.
func (r *Runner) checkNodes(ctx context.Context, nodes []*reported, generation int, closing bool) error {
	ctx, cancel := context.WithTimeout(ctx, openTime)
	defer cancel()
	if unchecked := those(nodes, func(n *reported) bool { return n.err != nil }); len(unchecked) > 0 && generation == 0 {
		r.say("%s  cannot be checked: see to it yourself that log.brokers in %s is %s there. Writes wait until %d owners follow the new log", ids(unchecked), configFile, strings.Join(r.t.Log.Brokers, ","), r.t.Quorum.W)
	}
	nodes = those(nodes, func(n *reported) bool { return n.err == nil })
	faults := make([]string, len(nodes))
	lists.AtOnce(nodes, func(i int, n *reported) {
		switch has, err := n.NextLog(ctx, generation); {
		case err != nil:
			faults[i] = fmt.Sprintf("\n  %s: %v", n.ID, err)
		case slices.ContainsFunc(has.Brokers, func(b string) bool { return !slices.Contains(r.t.Log.Brokers, b) }):
			faults[i] = fmt.Sprintf("\n  %s: its %s names %q, and the new log is made at %s. Write those into log.brokers there, and restart nothing. But if another copy of this directory has moved the log, use that copy instead",
				n.ID, configFile, strings.Join(has.Brokers, ","), strings.Join(r.t.Log.Brokers, ","))
		case has.Topics != "" && has.Topics != r.t.topics():
			faults[i] = fmt.Sprintf("\n  %s would look for topics that begin with %q, and the new ones begin with %q. Write the same topic_prefix into %s and into its %s, and restart nothing", n.ID, has.Topics, r.t.topics(), topologyFile, configFile)
		}
	})
	if all := strings.Join(faults, ""); all != "" && closing {
		if generation > 0 {
			all += fmt.Sprintf("\nThe next run needs other topics, with a number above %d: give the ACLs for all that begin with %q", generation, r.t.topics()+".")
		}
		return dsv.E(dsv.KindConflict, dsv.CodeNotReady, "this run has closed no log, since not all nodes could follow the new one. Mend this, and run the command again. Only a node that may be in foreign hands you stop instead, or cut it off from this machine, and add --newest:"+all)
	} else if all != "" {
		r.say("WARNING: not all nodes could follow the new log as they are now:%s", all)
	}
	return nil
}

// spoiled reports whether somebody has deleted records of a complete log that no node follows yet, so that none
// can. Then this directory forgets the CONFIG of that log.
func (r *Runner) spoiled(ctx context.Context, cfg commitlog.Config, generation int) (bool, error) {
	empty := badger.OpenMemory()
	defer func() { _ = empty.Close() }()
	cfg.Generation = generation
	_, why := recovery.Behind(ctx, empty, cfg)
	if !errors.Is(why, recovery.ErrNoState) {
		return false, why
	}
	r.say("log   no node can follow the log that was made last, so it is given up: %v", why)
	all, last, err := r.known()
	if err == nil && last.Generation == generation && last.Places != nil {
		err = r.remember(all[:len(all)-1])
	}
	return true, err
}
