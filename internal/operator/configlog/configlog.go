// Package configlog reads a cluster's CONFIGs from its log, and activates the next one. Every command that changes the
// members, a key, the level or the protected prefixes goes through it. Start with Open and Log.Activate.
package configlog

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/operator/reports"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// Log is the newest log of a cluster, opened for changes of CONFIG.
type Log struct {
	*commitlog.Log
	// Access reaches the same log again.
	Access *setup.LogAccess
	// Found is what the control topic had when it was last read.
	Found *logio.Survey

	dir     *setup.Directory
	command string // the command line that has opened the log, which its claims name
}

// Open opens the newest log and reads its CONFIGs. If key is not nil, it refuses unless that key may sign the next
// CONFIG there. command is the command line, for the claims of Activate. The caller closes the log.
func Open(ctx context.Context, d *setup.Directory, command string, key ed25519.PrivateKey) (*Log, error) {
	w, err := d.LogAccess()
	if err != nil {
		return nil, err
	}
	d.Printf("log   asking %s: nothing happens until Kafka answers", strings.Join(d.Topology.Log.Brokers, ", "))
	l := &Log{dir: d, Access: w, command: command}
	if err = l.read(ctx); err == nil && key != nil {
		err = maySign(ctx, d, l.Found.Config, key)
	}
	if err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// maySign refuses if key is no operator key of the CONFIG now, or if k nodes know of a later CONFIG or a later log.
func maySign(ctx context.Context, d *setup.Directory, now meta.Config, key ed25519.PrivateKey) error {
	if now.IsPractice() {
		return failure.Practice()
	}
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // a compromised node must not delay its own removal
	defer cancel()
	nodes, err := reports.Nodes(d, key)
	reports.Ask(ctx, nodes, 0, (*recovery.Client).Report)
	if later := reports.Filter(nodes, func(n *reports.Node) bool { return n.Generation > now.Generation }); len(later) >= now.Q.K {
		return failure.Conflict("the log", "is outdated, so nothing was done: "+reports.IDs(later)+" follow a newer one. "+
			"Use the copy of the cluster directory that created the newer log, or correct log.brokers in "+d.Layout().Topology())
	} else if later = reports.Filter(nodes, func(n *reports.Node) bool { return n.Epoch > now.Epoch }); len(later) >= now.Q.K {
		return failure.Conflict("the log", "lacks a change that "+reports.IDs(later)+" have read, so nothing was done. "+
			"If another command has changed the cluster just now, run this again. Otherwise Kafka has lost the change: "+
			"run dsvctl log rebuild --close first")
	} else if !now.HasOperator(key) {
		return dsv.Invalid("--with", "is not a current operator key")
	} else if later = reports.Filter(nodes, func(n *reports.Node) bool { return errors.Is(n.Err, recovery.ErrOperatorKey) }); len(later) >= now.Q.K { // Kafka may have lost its replacement
		return dsv.Invalid("--with", "is not accepted by "+reports.IDs(later)+", so nothing was done: use the key that has replaced it, or the other operator key")
	}
	return err
}

// read opens the newest log and reads its control topic. It refuses a log in which no CONFIG may
// follow.
func (l *Log) read(ctx context.Context) error {
	log, found, err := l.Access.Open(ctx, commitlog.Control)
	if err != nil {
		return err
	}
	_ = l.Log.Close()
	l.Log, l.Found = log, found
	chain, known, err := l.dir.KnownConfigs()
	switch stored := l.dir.Topology.Fingerprint; {
	case err != nil:
	case found.Config.Closed:
		err = failure.Conflict("the log", "is closed, so nothing was done: first repeat the dsvctl log rebuild or log move that closed "+
			"it. If another copy of this directory has moved the log, use that copy")
	case stored != "" && !slices.Contains(meta.Fingerprints(found.Configs), stored):
		err = failure.Conflict("the log", "lacks a key replacement that the fingerprint in "+l.dir.Layout().Topology()+
			" includes, so nothing was done. Run dsvctl log rebuild --close: see docs/runbooks/log-lost.md#the-log-lacks-a-change")
	case bytes.Equal(found.Claim.GetValue(), known.Sum[:]) && found.Config.Epoch+1 == known.Epoch && setup.ChainContinues(chain, found.Configs): // the command that sends it has not come so far yet
	case !setup.ChainContinues(found.Configs, chain):
		err = failure.Conflict("the log", fmt.Sprintf("lacks configuration number %d, which %s has, so nothing was done. "+
			"Make sure that only your own machines can reach Kafka, and run dsvctl log rebuild --close: see docs/runbooks/log-lost.md#the-log-lacks-a-change",
			known.Epoch, l.dir.Layout().KnownConfigs()))
	case found.Config.Epoch > l.Access.Known.Epoch:
		l.Access.Known, err = found.Config, l.dir.RememberConfigs(found.Configs)
	}
	if err != nil {
		return err
	}
	return l.dir.UpdateTopology(found.Configs, found.Config)
}

// Close closes the log, and wipes the log key.
func (l *Log) Close() {
	_ = l.Log.Close()
	l.Access.Key.Wipe()
}

// Activate signs next and makes it the active CONFIG, after the newest one.
//
// Anybody with the log key could copy a signed CONFIG into a partition, so no two of one epoch must ever
// be seen. Therefore a command first claims the epoch in the control topic, with the SHA-256 of its CONFIG.
// The first claim wins, and only that CONFIG is sent. Once the control topic has it, the nodes complete the change.
func (l *Log) Activate(ctx context.Context, next meta.Config, key ed25519.PrivateKey) error {
	before := l.Found.Config
	next.Salt = Salt(key, before)
	pb, err := next.Sign(key, before)
	if err != nil {
		return err
	}
	claim := &auth.Setting{Type: logio.ClaimType, Id: l.command, Value: next.Sum[:]}
	auth.SignAs(auth.Operator, key, before.ID(), claim)
	if err := logio.AppendSetting(ctx, l.Log, claim); err != nil {
		return err
	}
	if err := l.read(ctx); err != nil {
		return err
	}
	if l.Found.Config.Sum == before.Sum {
		if first := l.Found.Claim; !bytes.Equal(first.GetValue(), claim.Value) {
			return failure.Conflict("the log", fmt.Sprintf("the command %q has begun to change the cluster, so this one did nothing. "+
				"If that command was interrupted, run it again, or else dsvctl log rebuild --close: "+
				"see docs/runbooks/log-lost.md#the-log-lacks-a-change", first.GetId()))
		}
		if err := l.dir.RememberConfigs(append(slices.Clip(l.Found.Configs), pb)); err != nil {
			return err
		}
		if err := logio.AppendConfigs(ctx, l.Log, logio.ControlOnly(), pb); err != nil {
			return err
		}
		if err := l.read(ctx); err != nil {
			return err
		}
	}
	if l.Found.Config.Sum != next.Sum {
		return failure.Conflict("the log", "somebody else changed the cluster's configuration at the same time: find out who, then run this again")
	}
	return l.Spread(ctx)
}

// Salt returns the salt of the CONFIG after before. If a node knew it, it could have a token signed for the CONFIG that
// removes it.
func Salt(key ed25519.PrivateKey, before meta.Config) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(before.Sum[:])
	return h.Sum(nil)[:16]
}

// Spread copies the CONFIGs of the control topic to the partitions. A partition ignores a CONFIG that
// it has already.
func (l *Log) Spread(ctx context.Context) error {
	return logio.AppendConfigs(ctx, l.Log, logio.DataPartitions(l.Log), l.Found.Configs[1:]...)
}

// CheckPartitions returns an error if a partition has another CONFIG than the control topic: whoever has a key that is
// replaced can have signed one, and have been first there.
func (l *Log) CheckPartitions(ctx context.Context) error {
	cfg, err := l.Access.Config(ctx)
	if err != nil {
		return err
	}
	again, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return failure.Log("topics", err)
	}
	defer func() { _ = again.Close() }()
	var before meta.Config // only the newest change is checked: the records of earlier ones may be trimmed
	for _, pb := range l.Found.Configs[:len(l.Found.Configs)-1] {
		before, _ = meta.Accept(before, pb)
	}
	return logio.Scan(ctx, again, logio.DataPartitions(again), func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		if m.GetConfig() == nil {
			return false, nil
		}
		next, void := meta.Accept(before, m.GetConfig())
		counts := void == meta.VoidTooOld || void == "" && int64(next.Generation) == rec.Offset/dsv.LogPlaces
		if counts && next.Sum != l.Found.Config.Sum {
			return true, failure.Conflict("the log", fmt.Sprintf("partition %d has a different cluster configuration from the control "+
				"topic: somebody used an operator key there before it was replaced. Block their access to Kafka: "+
				"see docs/operate/keys.md#an-operator-key-was-stolen", rec.Partition))
		}
		return counts, nil
	})
}
