package setup

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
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
// returns the texts of the everyday token and of the administrator's, which are stored nowhere;
// the caller wipes them. A log that has
// a first token already is KindConflict. Other errors are as in Run.
func InitLog(ctx context.Context, o LogOptions) (text, admin dsv.Secret, _ error) {
	if err := o.Topology.Check(); err != nil {
		return dsv.Secret{}, dsv.Secret{}, err
	}
	w := logWork{LogOptions: o, say: func(string, ...any) {}, first: func(founder string) (firstTokens, bool, error) {
		if founder != "" {
			return firstTokens{}, false, conflict("the log", "already has its first token, "+founder)
		}
		f := firstTokens{auth.NewToken(), auth.NewToken()}
		text, admin = f.everyday.Text(), f.admin.AdminText()
		return f, true, nil
	}}
	if err := w.do(ctx); err != nil {
		text.Wipe()
		admin.Wipe()
		return dsv.Secret{}, dsv.Secret{}, err
	}
	return text, admin, nil
}

// log does the same with the files of a directory.
func (r *Runner) log(ctx context.Context) error {
	w, err := r.logWork()
	if err != nil {
		return err
	}
	defer w.Key.Wipe()
	w.Operator, w.progressAt = r.firstOperator(), r.lay.progress()
	defer clear(w.Operator)
	if w.before, err = r.progress(); err != nil {
		return err
	}
	return w.do(ctx)
}

// firstOperator returns a key of the operator that lies in the directory and that the first CONFIG names, nil if
// there is none. Once the log has its tokens, these keys belong into safes.
func (r *Runner) firstOperator() ed25519.PrivateKey {
	_, first, _ := r.t.config() // the caller finds any fault
	for i := range (Keys{}).Operators {
		if key, err := OperatorKey(r.lay.OperatorKey(i + 1)); err == nil && first.HasOperator(key) {
			return key
		}
	}
	return nil
}

// logWork reads from the directory what it takes to reach the log. The caller wipes Key.
func (r *Runner) logWork() (w *logWork, err error) {
	w = &logWork{LogOptions: LogOptions{Topology: r.t, Dial: r.Dial, Logger: r.Logger}, say: r.say, first: r.firstTokens}
	w.Topology.Log.Kafka = kafkaIn(r.lay.Operator(), r.t.Log.Kafka)
	_, _, edited := r.t.config()
	if _, w.known, err = r.known(); err != nil || edited != nil {
		return nil, cmp.Or(edited, err)
	}
	if r.t.Log.TLS {
		if w.Identity, err = identity.Load(Identity(r.lay.Operator())); err != nil {
			return nil, err
		}
	}
	if err = r.takeBack(r.lay.LogKey()); err == nil {
		w.Key, err = identity.ReadKeyFile(r.lay.LogKey())
	}
	return w, err
}

// newestLog returns the client configuration for the newest log, and the newest CONFIG that the directory knows. The
// caller wipes the configuration's Key.
func (r *Runner) newestLog(ctx context.Context) (commitlog.Config, meta.Config, error) {
	w, err := r.logWork()
	if err != nil {
		return commitlog.Config{}, meta.Config{}, err
	}
	cfg, err := w.logConfig(ctx)
	if err != nil {
		w.Key.Wipe()
	}
	return cfg, w.known, err
}

// logWork makes the topics and appends those of the first records that are missing.
type logWork struct {
	LogOptions
	say func(format string, a ...any)
	// first returns the first tokens. founder is the id of the administrator's that is in the
	// log, "" if there is none. If ok is false, no token is needed. The caller wipes them.
	first func(founder string) (f firstTokens, ok bool, err error)

	known      meta.Config // see Runner.known
	progressAt string      // the progress file; "" for none
	before     progress    // what that file said when this run began
}

func (w *logWork) do(ctx context.Context) error {
	t := &w.Topology
	cfg, err := w.logConfig(ctx)
	if err != nil {
		return err
	}
	if err := w.checkTopics(ctx, cfg); err != nil {
		return err
	}
	if err := commitlog.Init(ctx, cfg); err != nil {
		return logError("topics", err)
	}
	w.say("log   topics %s (%d partitions) and %s have the right settings", cfg.Topics()[0], t.Log.Partitions, cfg.Topics()[1])
	if err := t.allowNodes(ctx, cfg, w.say); err != nil {
		return err
	}
	if cfg.Generation > 0 {
		l, found, err := w.open(ctx, commitlog.Control)
		if err != nil {
			return err
		}
		tellReliances(w.say, l)
		if _ = l.Close(); found.config.Generation != cfg.Generation {
			return gone("its newest control topic is empty or lacks its first records")
		}
		w.say("log   it was rebuilt, so its records are not checked here: dsvctl status tells whether it is sound")
		return nil
	}
	l, found, err := w.open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	tellReliances(w.say, l)
	if err := w.checkRecords(found); err != nil {
		return err
	}
	if err := w.configure(ctx, l, found); err != nil {
		return err
	}
	if err := w.reached(configured); err != nil {
		return err
	}
	_, first, err := t.config()
	if err != nil {
		return err
	}
	if err := w.tokens(ctx, l, found, first); err != nil {
		return err
	}
	return w.reached(complete)
}

// open opens the log and looks what some partitions have, or all if it names none. The caller closes it.
func (w *logWork) open(ctx context.Context, ps ...dsv.Partition) (*commitlog.Log, *surveyed, error) {
	cfg, err := w.logConfig(ctx)
	if err != nil {
		return nil, nil, err
	}
	first, _, err := w.Topology.config()
	if err != nil {
		return nil, nil, err
	}
	l, err := commitlog.Open(ctx, cfg)
	if err != nil {
		return nil, nil, logError("topics", err)
	}
	if ps == nil {
		ps = l.Partitions()
	}
	found, err := survey(ctx, l, first, ps)
	if err != nil {
		_ = l.Close()
	}
	return l, found, err
}

// logConfig returns the client configuration for the newest log.
func (w *logWork) logConfig(ctx context.Context) (commitlog.Config, error) {
	t := &w.Topology
	c := config.Config{Cluster: t.Cluster, Log: t.Log}
	cfg, _, err := c.LogClient(w.Identity)
	cfg.Dial, cfg.Key, cfg.Incarnation, cfg.Logger = w.Dial, w.Key, dsv.NewIncarnation(), w.Logger
	if err != nil {
		return cfg, err
	}
	cfg.Generation = w.known.Generation
	if g, err := recovery.Newer(ctx, cfg, w.known); err == nil { // else the caller will find out why
		cfg.Generation = g
	}
	return cfg, nil
}

// configure appends CONFIG where it is missing: first of all in the control topic, whose
// settings are judged by it.
func (w *logWork) configure(ctx context.Context, l *commitlog.Log, found *surveyed) error {
	made := 0
	for _, ps := range [][]dsv.Partition{{commitlog.Control}, dataPartitions(l)} {
		missing := slices.DeleteFunc(ps, func(p dsv.Partition) bool { return found.configured[p] })
		if err := appendConfigs(ctx, l, missing, found.first); err != nil {
			return err
		}
		made += len(missing)
	}
	if made > 0 {
		t, q := &w.Topology, w.Topology.Quorum
		w.say("log   CONFIG of cluster %s (n %d, k %d, w %d, %d members) in %d partitions", t.Cluster.ID, q.N, q.K, q.W, len(t.Nodes), made)
	}
	return nil
}

// surveyed says which of the first records are in the log already.
type surveyed struct {
	first      *metapb.Config // that each partition is to begin with
	configured map[dsv.Partition]bool
	founder    string           // id of the first token, even if it was removed since
	made       map[string]bool  // by id: tokens that the log has had
	config     meta.Config      // in force in the control partition
	configs    []*metapb.Config // all that have counted there, the first one first
	chain      meta.Chain
	claim      *metapb.Setting // of the CONFIG that may follow config, nil if any may: see enforce
}

// survey reads each partition up to its CONFIG, and the control partition to its end. It
// refuses the log of another cluster.
func survey(ctx context.Context, l *commitlog.Log, want *metapb.Config, ps []dsv.Partition) (*surveyed, error) {
	first, _ := meta.Accept(meta.Config{}, want)
	s := &surveyed{first: want, configured: map[dsv.Partition]bool{}, made: map[string]bool{},
		chain: meta.Chain{ClusterID: first.ClusterID, Generation: int(l.First() / dsv.LogPlaces)}}
	err := scan(ctx, l, ps, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		err := s.take(rec, m)
		return s.configured[rec.Partition] && rec.Partition != commitlog.Control, err
	})
	return s, cmp.Or(err, s.chain.TooOld)
}

// scan calls take with the records of some partitions, up to the end that each has now, or until take has seen
// enough of it.
func scan(ctx context.Context, l *commitlog.Log, ps []dsv.Partition, take func(commitlog.Record, *metapb.Record) (enough bool, err error)) error {
	asking, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()
	spans, err := l.AwaitSpans(asking, ps...)
	if err != nil {
		return logError("read", err)
	}
	left := map[dsv.Partition]int64{} // partitions to read on, and their ends
	for i, s := range spans {
		if s.End > s.Begin {
			left[ps[i]] = s.End
		}
	}
	if len(left) == 0 {
		return nil
	}
	var refused error // by take
	err = recovery.Read(ctx, l, DefaultTimeout, func(rec commitlog.Record, m *metapb.Record) (enough bool, _ error) {
		if end, reading := left[rec.Partition]; reading {
			if enough, refused = take(rec, m); enough || rec.Offset+1 >= end {
				delete(left, rec.Partition)
			}
		}
		return len(left) == 0, refused
	})
	return cmp.Or(refused, logError("read", err))
}

// take judges one record on the way.
func (s *surveyed) take(rec commitlog.Record, m *metapb.Record) error {
	ours := s.configured[rec.Partition] || rec.Offset >= dsv.LogPlaces // then what others write there is void
	if rec.Body == nil && !ours {
		return conflict("the log", fmt.Sprintf("partition %d, offset %d: a record that this cluster's key does not open: the topics are another cluster's; "+
			"use another cluster name, or the directory that the cluster was made in", rec.Partition, rec.Offset))
	}
	if m == nil {
		return nil // void to every node as well
	}
	if rec.Partition == commitlog.Control {
		s.takeSetting(m.GetSetting())
	} else if m.GetMark() != nil { // the log is trimmed, and its CONFIG was before
		s.configured[rec.Partition] = true
	}
	c := m.GetConfig()
	if !s.configured[rec.Partition] {
		if _, void := meta.Accept(meta.Config{}, c); void != "" || ours && !proto.Equal(c, s.first) {
			return nil // like all before CONFIG
		}
		if !proto.Equal(c, s.first) {
			return conflict("the log", fmt.Sprintf("partition %d has another CONFIG than this directory: its topics are another cluster's", rec.Partition))
		}
		s.configured[rec.Partition] = true
	}
	if rec.Partition != commitlog.Control {
		return nil
	}
	if s.chain.Add(c) {
		s.claim = nil
	}
	s.config, s.configs = s.chain.Now()
	return nil
}

// logError says what an error of the log means to the operator. It is nil for nil.
func logError(what string, err error) error {
	if fixed, ok := errors.AsType[*commitlog.FixedError](err); ok {
		return conflict(what, fixed.Error())
	}
	switch _, wrong := errors.AsType[*commitlog.SettingsError](err); {
	case err == nil:
		return nil
	case errors.Is(err, recovery.ErrUnreadable):
		return gone(err.Error())
	case errors.Is(err, recovery.ErrOther):
		return conflict(what, recovery.ErrOther.Error())
	case wrong:
		return &dsv.Error{Kind: dsv.KindConflict, Code: dsv.CodeExists, Path: what, Err: err,
			Detail: "the topics are not as they must be: dsvctl init corrects those that the nodes follow. " +
				"Have empty ones that were made in advance corrected or deleted, or list what the service fixes in " +
				"log.kafka.managed_settings: see docs/runbooks/topics-changed.md"}
	}
	return &dsv.Error{Kind: dsv.KindUnavailable, Code: dsv.CodeLogUnavailable, Path: what, Err: err,
		Detail: "the log does not work as it should; run the command again once it does"}
}

func exists(path string) bool { _, err := os.Stat(path); return err == nil }
