package setup

import (
	"context"
	"crypto/ed25519"
	"log/slog"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/logio"
)

// LogOptions are the input of InitLog.
type LogOptions struct {
	Topology Topology           // with its cluster id
	Identity *identity.Identity // the operator's, for TLS to the brokers; nil: plain TCP
	Key      dsv.Secret         // the log key
	Operator ed25519.PrivateKey // signs the first tokens
	Dial     dial.Func
	Logger   *slog.Logger
}

// InitLog makes the topics and the first records of a new cluster, without any file. It
// returns the texts of the everyday token and of the admin token, which are stored nowhere;
// the caller wipes them. A log that has
// a first token already is KindConflict. Other errors are as in Run.
func InitLog(ctx context.Context, o LogOptions) (text, admin dsv.Secret, _ error) {
	if err := o.Topology.Check(); err != nil {
		return dsv.Secret{}, dsv.Secret{}, err
	}
	w := logInit{access: &LogAccess{LogOptions: o}, printf: func(string, ...any) {}, first: func(founder string) (firstTokens, bool, error) {
		if founder != "" {
			return firstTokens{}, false, failure.Conflict("the log", "already has its first token, "+founder)
		}
		f := firstTokens{auth.NewToken(), auth.NewToken()}
		text, admin = f.everyday.Text(), f.admin.AdminText()
		return f, true, nil
	}}
	if err := w.run(ctx); err != nil {
		text.Wipe()
		admin.Wipe()
		return dsv.Secret{}, dsv.Secret{}, err
	}
	return text, admin, nil
}

// initLog is InitLog with the files of a directory, where it also keeps the tokens.
func (d *Directory) initLog(ctx context.Context) error {
	access, err := d.LogAccess()
	if err != nil {
		return err
	}
	defer access.Key.Wipe()
	access.Operator = d.firstOperator()
	defer clear(access.Operator)
	w := logInit{access: access, printf: d.Printf, first: d.firstTokens, progressAt: d.Layout().progress()}
	if w.before, err = d.progress(); err != nil {
		return err
	}
	return w.run(ctx)
}

// firstOperator returns a key of the operator that lies in the directory and that the first CONFIG names, nil if
// there is none. Once the log has its tokens, these keys belong into safes.
func (d *Directory) firstOperator() ed25519.PrivateKey {
	_, first, _ := d.Topology.firstConfig() // the caller finds any fault
	for i := range (Keys{}).Operators {
		if key, err := OperatorKey(d.Layout().OperatorKey(i + 1)); err == nil && first.HasOperator(key) {
			return key
		}
	}
	return nil
}

// logInit makes the topics and appends those of the first records that are missing.
type logInit struct {
	access *LogAccess
	printf func(format string, a ...any)
	// first returns the first tokens. founder is the id of the admin token that is in the
	// log, "" if there is none. If ok is false, no token is needed. The caller wipes them.
	first func(founder string) (f firstTokens, ok bool, err error)

	progressAt string   // the progress file; "" for none
	before     progress // what that file said when this run began
}

func (w *logInit) run(ctx context.Context) error {
	t := &w.access.Topology
	cfg, err := w.access.Config(ctx)
	if err != nil {
		return err
	}
	if err := w.checkTopics(ctx, cfg); err != nil {
		return err
	}
	if err := commitlog.Init(ctx, cfg); err != nil {
		return failure.Log("topics", err)
	}
	w.printf("log   topics %s (%d partitions) and %s have the right settings", cfg.Topics()[0], t.Log.Partitions, cfg.Topics()[1])
	if err := t.AllowNodes(ctx, cfg, w.printf); err != nil {
		return err
	}
	if cfg.Generation > 0 {
		l, found, err := w.access.Open(ctx, commitlog.Control)
		if err != nil {
			return err
		}
		logio.PrintReliances(w.printf, l)
		if _ = l.Close(); found.Config.Generation != cfg.Generation {
			return failure.LogGone("its newest control topic is empty or lacks its first records")
		}
		w.printf("log   it was rebuilt, so its records are not checked here: dsvctl status tells whether it is sound")
		return nil
	}
	l, found, err := w.access.Open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	logio.PrintReliances(w.printf, l)
	if err := w.checkRecords(found); err != nil {
		return err
	}
	if err := w.configure(ctx, l, found); err != nil {
		return err
	}
	if err := w.reached(configured); err != nil {
		return err
	}
	_, first, err := t.firstConfig()
	if err != nil {
		return err
	}
	if err := w.appendTokens(ctx, l, found, first); err != nil {
		return err
	}
	return w.reached(complete)
}

// configure appends CONFIG where it is missing: first of all in the control topic, whose
// settings are authorized by it.
func (w *logInit) configure(ctx context.Context, l *commitlog.Log, found *logio.Survey) error {
	made := 0
	for _, ps := range [][]dsv.Partition{{commitlog.Control}, logio.DataPartitions(l)} {
		missing := slices.DeleteFunc(ps, func(p dsv.Partition) bool { return found.Configured[p] })
		if err := logio.AppendConfigs(ctx, l, missing, found.First); err != nil {
			return err
		}
		made += len(missing)
	}
	if made > 0 {
		t, q := &w.access.Topology, w.access.Topology.Quorum
		w.printf("log   configuration of cluster %s (n %d, k %d, w %d, %d members) in %d partitions", t.Cluster.ID, q.N, q.K, q.W, len(t.Nodes), made)
	}
	return nil
}
