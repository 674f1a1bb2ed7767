package setup

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/version"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
)

// known returns the CONFIGs that commands in this directory have seen in force or have sent, and the newest of them;
// none after a restore, or if the file was deleted. With the first CONFIG alone, a command would take the log of somebody who has a key
// that was replaced, and sign a second CONFIG for an epoch that the log has lost.
func (r *Runner) known() (all []*metapb.Config, now meta.Config, err error) {
	text, err := textfile.ReadBytes(r.lay.known(), textfile.MaxSize)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, now, nil
	}
	var list [][]byte
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	if err == nil {
		all, now, err = meta.ReadChain(list, r.t.Cluster.ID)
	}
	return all, now, local(r.lay.known(), err)
}

// continues reports whether all begins with the CONFIGs of first. It compares each: the thief of a replaced key can
// sign a later one behind his own.
func continues(all, first []*metapb.Config) bool {
	return len(all) >= len(first) && slices.Equal(meta.Fingerprints(all[:len(first)]), meta.Fingerprints(first))
}

// remember stores what known returns.
func (r *Runner) remember(all []*metapb.Config) error {
	text, _ := json.MarshalIndent(meta.WriteChain(all), "", " ") // it has only bytes
	return identity.WriteWhole(r.lay.known(), text, 0o600)
}

// configLog is the log of a cluster, for changes of CONFIG.
type configLog struct {
	*commitlog.Log
	r       *Runner
	w       *logWork
	found   *surveyed
	command string // that has opened it, for people
}

// openLog opens the log and looks what it has. With a key it refuses unless that may sign the next CONFIG there. The caller closes it.
func (r *Runner) openLog(ctx context.Context, command string, key ed25519.PrivateKey) (*configLog, error) {
	w, err := r.logWork()
	if err != nil {
		return nil, err
	}
	r.say("log   asking %s: nothing happens until Kafka answers", strings.Join(r.t.Log.Brokers, ", "))
	l := &configLog{r: r, w: w, command: command}
	if err = l.read(ctx); err == nil && key != nil {
		err = r.maySign(ctx, l.found.config, key)
	}
	if err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (r *Runner) maySign(ctx context.Context, now meta.Config, key ed25519.PrivateKey) error {
	if now.IsPractice() {
		return RefusePractice()
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // a stolen node must not delay its own removal
	defer cancel()
	nodes, err := r.nodes(key)
	askOnce(ctx, nodes, 0, (*recovery.Node).Report)
	if later := filter(nodes, func(n *reported) bool { return n.Generation > now.Generation }); len(later) >= now.Q.K {
		return conflict("the log", "is an old one, so nothing was done: "+ids(later)+" follow a newer one. Use the copy of this directory that has made it, or correct log.brokers in "+r.lay.Topology())
	} else if later = filter(nodes, func(n *reported) bool { return n.Epoch > now.Epoch }); len(later) >= now.Q.K {
		return conflict("the log", "lacks a change that "+ids(later)+" have read, so nothing was done. If another command has changed the cluster just now, run this again. Else Kafka has lost it: run dsvctl log rebuild --close first")
	} else if !now.HasOperator(key) {
		return dsv.Invalid("--with", "is not a current operator key")
	} else if later = filter(nodes, func(n *reported) bool { return errors.Is(n.err, recovery.ErrKey) }); len(later) >= now.Q.K { // Kafka may have lost its replacement
		return dsv.Invalid("--with", "does not count for "+ids(later)+", so nothing was done: use the key that has replaced it, or the other operator key")
	}
	return err
}

// read opens the newest log and looks what its control topic has now. It refuses a log in which no CONFIG may
// follow.
func (l *configLog) read(ctx context.Context) error {
	log, found, err := l.w.open(ctx, commitlog.Control)
	if err != nil {
		return err
	}
	_ = l.Log.Close()
	l.Log, l.found = log, found
	chain, known, err := l.r.known()
	switch stored := l.r.t.Fingerprint; {
	case err != nil:
	case found.config.Closed:
		err = conflict("the log", "is closed, so nothing was done: first run the dsvctl log rebuild or log move again that has closed it. If another copy of this directory has moved the log, use that copy")
	case stored != "" && !slices.Contains(meta.Fingerprints(found.configs), stored):
		err = conflict("the log", "lacks the replacement of a key that the fingerprint in "+l.r.lay.Topology()+
			" stands for, so nothing was done. Run dsvctl log rebuild --close: see docs/runbooks/config-change-refused.md")
	case bytes.Equal(found.claim.GetValue(), known.Sum[:]) && found.config.Epoch+1 == known.Epoch && continues(chain, found.configs): // the command that sends it has not come so far yet
	case !continues(found.configs, chain):
		err = conflict("the log", fmt.Sprintf("lacks the CONFIG of epoch %d that %s names, so nothing was done. "+
			"Keep strangers from Kafka and run dsvctl log rebuild --close: see docs/runbooks/config-change-refused.md",
			known.Epoch, l.r.lay.known()))
	case found.config.Epoch > l.w.known.Epoch:
		l.w.known, err = found.config, l.r.remember(found.configs)
	}
	if now := fingerprint(found.configs); err == nil && now != l.r.t.Fingerprint {
		l.r.t.Fingerprint = now
		if _, err = l.r.writePeopleCluster(); err == nil {
			err = l.r.writeTopology()
		}
	}
	if err == nil {
		err = l.r.noteProtected(found.config)
	}
	return err
}

func (l *configLog) close() {
	_ = l.Log.Close()
	l.w.Key.Wipe()
}

// claimType is the type of the settings with which a tool says which CONFIG it is about to sign. Nodes
// have no such settings.
const claimType = "claim"

// enforce puts next in force after the newest CONFIG.
//
// Anybody with the log key could copy a signed CONFIG into a partition, so no two of one epoch must ever
// be seen. Therefore the tool first claims the epoch in the control topic, with the SHA-256 of its CONFIG.
// The first claim wins, and only that CONFIG is sent. Once the control topic has it, the nodes complete the change.
func (l *configLog) enforce(ctx context.Context, next meta.Config, key ed25519.PrivateKey) error {
	before := l.found.config
	next.Salt = salt(key, before)
	pb, err := next.Sign(key, before)
	if err != nil {
		return err
	}
	claim := &auth.Setting{Type: claimType, Id: l.command, Value: next.Sum[:]}
	auth.SignAs(auth.Operator, key, before.ID(), claim)
	if err := appendSetting(ctx, l.Log, claim); err != nil {
		return err
	}
	if err := l.read(ctx); err != nil {
		return err
	}
	if l.found.config.Sum == before.Sum {
		if first := l.found.claim; !bytes.Equal(first.GetValue(), claim.Value) {
			return conflict("the log", fmt.Sprintf("%q has begun to change the cluster, so this command did nothing. "+
				"If it was interrupted, run it again, or else dsvctl log rebuild --close: "+
				"see docs/runbooks/config-change-refused.md", first.GetId()))
		}
		if err := l.r.remember(append(slices.Clip(l.found.configs), pb)); err != nil {
			return err
		}
		if err := appendConfigs(ctx, l.Log, controlOnly, pb); err != nil {
			return err
		}
		if err := l.read(ctx); err != nil {
			return err
		}
	}
	if l.found.config.Sum != next.Sum {
		return conflict("the log", "somebody else changed the cluster's configuration at the same time and came first: look who did it, and run this again")
	}
	return l.spread(ctx)
}

// salt is that of the CONFIG after before. If a node knew it, it could have a token signed for the CONFIG that removes it.
func salt(key ed25519.PrivateKey, before meta.Config) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(before.Sum[:])
	return h.Sum(nil)[:16]
}

// spread copies the CONFIGs of the control topic to the partitions. A partition ignores a CONFIG that
// it has already.
func (l *configLog) spread(ctx context.Context) error {
	return appendConfigs(ctx, l.Log, dataPartitions(l.Log), l.found.configs[1:]...)
}

// agree returns an error if a partition has another CONFIG than the control topic: whoever has a key that is
// replaced can have signed one, and have been first there.
func (l *configLog) agree(ctx context.Context) error {
	cfg, err := l.w.logConfig(ctx)
	if err != nil {
		return err
	}
	again, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return logError("topics", err)
	}
	defer func() { _ = again.Close() }()
	var before meta.Config // only the newest change is judged: the records of earlier ones may be trimmed
	for _, pb := range l.found.configs[:len(l.found.configs)-1] {
		before, _ = meta.Accept(before, pb)
	}
	return scan(ctx, again, dataPartitions(again), func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		if m.GetConfig() == nil {
			return false, nil
		}
		next, void := meta.Accept(before, m.GetConfig())
		counts := void == meta.VoidTooOld || void == "" && int64(next.Generation) == rec.Offset/dsv.LogPlaces
		if counts && next.Sum != l.found.config.Sum {
			return true, conflict("the log", fmt.Sprintf("partition %d has another CONFIG than the control topic: "+
				"somebody has used an operator key there before it was replaced. "+
				"Cut them off from Kafka: see docs/runbooks/operator-key-stolen.md", rec.Partition))
		}
		return counts, nil
	})
}

// appendConfigs appends CONFIGs to some partitions, one after the other.
func appendConfigs(ctx context.Context, l *commitlog.Log, to []dsv.Partition, configs ...*metapb.Config) (err error) {
	for i := 0; i < len(configs) && err == nil; i++ {
		err = recovery.Append(ctx, l, &metapb.Record{Body: &metapb.Record_Config{Config: configs[i]}}, to...)
	}
	return logError("CONFIG", err)
}

var controlOnly = []dsv.Partition{commitlog.Control}

func dataPartitions(l *commitlog.Log) []dsv.Partition {
	return slices.DeleteFunc(slices.Clone(l.Partitions()), func(p dsv.Partition) bool { return p == commitlog.Control })
}

// UpgradeLog lets the nodes write records of all levels that this version of DSV understands. It refuses
// while a node does not understand them, or does not answer.
func (r *Runner) UpgradeLog(ctx context.Context, key ed25519.PrivateKey) error {
	l, err := r.openLog(ctx, "dsvctl log upgrade", key)
	if err != nil {
		return err
	}
	defer l.close()
	if next := l.found.config; next.Level < meta.Level {
		if err := r.checkLevels(ctx, key, next.Members); err != nil {
			return err
		}
		next.Level, next.Software = meta.Level, version.Software()
		err = l.enforce(ctx, next, key)
	} else { // an earlier run may have come so far
		err = l.spread(ctx)
	}
	if err == nil {
		r.say("log   records of level %d are in force, which %s and later versions understand", l.found.config.Level, l.found.config.Software)
		r.say("Upgrade the dsvctl of each backup job, and make new backups: see docs/operate/upgrade.md")
	}
	return err
}

// checkLevels returns an error that names each member which does not understand the records of this version.
func (r *Runner) checkLevels(ctx context.Context, key []byte, members []dsv.NodeID) error {
	nodes, err := r.nodes(key)
	if err != nil {
		return err
	}
	askOnce(ctx, nodes, 0, (*recovery.Node).Report)
	var lack []string
	for _, m := range members {
		i := slices.IndexFunc(nodes, func(n *reported) bool { return n.ID == m })
		switch {
		case i < 0:
			lack = append(lack, fmt.Sprintf("%s is a member that %s does not have", m, topologyFile))
		case nodes[i].err != nil:
			lack = append(lack, fmt.Sprintf("%s has not told what it understands: %v", m, nodes[i].err))
		case nodes[i].Level < meta.Level:
			lack = append(lack, fmt.Sprintf("%s understands records of level %d", m, nodes[i].Level))
		}
	}
	if len(lack) > 0 {
		return dsv.E(dsv.KindConflict, dsv.CodeVersionMismatch, fmt.Sprintf("nothing was done, because not all nodes understand records of level %d:\n  %s\nStart %s on them, and run this again",
			meta.Level, strings.Join(lack, "\n  "), version.Software()))
	}
	return nil
}
