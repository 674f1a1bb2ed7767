package setup

import (
	"crypto/ed25519"
	"crypto/tls"
	"log/slog"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/rescue"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/core"
)

func TestAReplacementThatComesInAState(t *testing.T) {
	pub, stolen, _ := ed25519.GenerateKey(nil)
	st, cluster := store.OpenMemory(), ""
	defer st.Close()
	var rows []store.Row
	var inForce meta.Config
	synctest.Test(t, func(t *testing.T) {
		c := core.New(t, core.Options{Disk: true, KeepLog: 10 * time.Second})
		ctx := t.Context()
		_, err := c.Nodes[0].Put(core.Path("app", "K"), "v")
		c.Must(err)
		fresh, _, _ := ed25519.GenerateKey(nil)
		next := c.Config()
		next.Operators = [][]byte{next.Operators[0], pub}
		c.Enforce(next, commitlog.Control, 0)
		loseASetting(c)
		n := c.Nodes[4]
		n.Stop()
		next = c.Config()
		next.Operators = [][]byte{next.Operators[0], fresh}
		c.Enforce(next, commitlog.Control, 0)
		after := c.Tick(0)
		l := c.OpenLog("tool", dsv.NewIncarnation())
		defer l.Close()
		for i := 0; ; i++ {
			for range 30 {
				c.Tick(0)
			}
			time.Sleep(time.Second)
			if at, _ := l.Begin(ctx, 0); at > after {
				break
			}
			if i > 100 {
				t.Fatal("not trimmed")
			}
		}
		if n.Store == nil {
			n.Reopen()
		}
		_, err = rescue.Follow(ctx, n.Store, c.LogConfig("tool", dsv.NewIncarnation()), slog.New(slog.DiscardHandler))
		c.Must(err)
		n.Start()
		time.Sleep(30 * time.Second)
		inForce, cluster = n.Rep.Config(), next.ClusterID
		t.Logf("epoch %d, stolen is operator %v, sound %v", inForce.Epoch, inForce.HasOperator(stolen), n.Rep.Sound())
		for _, p := range rowsOf(n) {
			for _, r := range p.GetRows() {
				rows = append(rows, store.Row{Key: r.Key, Value: r.Value})
			}
		}
		n.View(func(tx store.Txn) error {
			seen, _, err := tx.Scan([]byte("rn"), store.Page{})
			rows = append(rows, seen...)
			return err
		})
	})
	noFault(t, replica.Transact(t.Context(), st, store.ReadWriteReserve, func(tx store.Txn) error { return tx.Commit() }, func(tx store.Txn) error {
		for _, r := range rows {
			noFault(t, tx.Put(r.Key, r.Value))
		}
		return nil
	}))
	web := httptest.NewTLSServer(nil)
	defer web.Close()
	l, err := tls.Listen("tcp", "127.0.0.1:0", web.TLS)
	noFault(t, err)
	defer l.Close()
	s := &rescue.Source{Store: st, ClusterID: cluster, Partitions: 1, Follows: func() bool { return true }, Config: func() meta.Config { return inForce }} // as a running node
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			rescue.Serve(conn.(*tls.Conn), func() {}, s, slog.New(slog.DiscardHandler))
		}
	}()
	n := rescue.Node{API: l.Addr().String(), TLS: &tls.Config{InsecureSkipVerify: true}, Cluster: cluster, Author: auth.Operator, Key: stolen}
	r, _ := s.Report()
	got := 0
	err = n.State(t.Context(), 0, func(p *metapb.State) error { got += len(p.GetRows()); return nil })
	if got > 0 {
		t.Errorf("the node reports %d CONFIGs (3 is the replacement), and gives the replaced key %d rows, %v", len(r.Configs), got, err)
	}
}

func TestAStateAndThenALogOfTheThief(t *testing.T) {
	for _, how := range []string{"sound", "damaged"} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, ctx := newApartWith(t, core.Options{Disk: true, KeepLog: 10 * time.Second}), t.Context()
				c, k := a.Cluster, core.Path("app", "K")
				_, err := c.Nodes[0].Put(k, "v")
				c.Must(err)
				pub, stolen, _ := ed25519.GenerateKey(nil)
				fresh, _, _ := ed25519.GenerateKey(nil)
				next := c.Config()
				next.Operators = [][]byte{next.Operators[0], pub}
				c.Enforce(next, commitlog.Control, 0)
				old := c.Config()
				if how == "damaged" {
					loseASetting(c)
				}
				time.Sleep(5 * time.Second)
				c.Nodes[4].Stop()
				next = c.Config()
				next.Operators = [][]byte{next.Operators[0], fresh}
				c.Enforce(next, commitlog.Control, 0)
				time.Sleep(5 * time.Second)
				after := c.Tick(0)
				tool := c.OpenLog("tool", dsv.NewIncarnation())
				defer tool.Close()
				for i := 0; ; i++ {
					for range 30 {
						c.Tick(0)
					}
					time.Sleep(time.Second)
					if at, _ := tool.Begin(ctx, 0); at > after {
						break
					}
					if i > 100 {
						t.Fatal("not trimmed")
					}
				}
				back := c.Nodes[4]
				if back.Store == nil {
					back.Reopen()
				}
				_, err = rescue.Follow(ctx, back.Store, c.LogConfig("tool", dsv.NewIncarnation()), slog.New(slog.DiscardHandler))
				c.Must(err)
				back.Start()
				time.Sleep(30 * time.Second)
				c.Hear(15)
				t.Logf("sound %v", back.Rep.Sound())
				t.Logf("n5 is at epoch %d, reports %d CONFIGs", back.Rep.Config().Epoch, len(reportsOf(c)[4].Configs))
				chain, _, err := meta.ReadChain(reportsOf(c)[0].Configs, old.ClusterID)
				c.Must(err)

				cfg := c.LogConfig("tool", dsv.NewIncarnation()) // the thief
				cfg.Generation = 5
				c.Must(commitlog.Init(ctx, cfg))
				his, err := commitlog.Open(ctx, cfg)
				c.Must(err)
				defer his.Close()
				piece, fork := &metapb.State{}, old
				fork.Generation = 5
				for range his.Partitions() {
					fork.Places = append(fork.Places, meta.Place{Next: 1, Sum: [32]byte(meta.ChainSum(meta.RowsSum(piece), nil))})
				}
				pb, err := fork.Sign(stolen, old)
				c.Must(err)
				for _, p := range []*metapb.Config{chain[0], chain[1], pb} {
					c.Must(appendConfig(ctx, his, p, his.Partitions()...))
				}
				c.Must(appendSetting(ctx, his, rescue.Filled(fork, stolen)))
				c.Must(rescue.Append(ctx, his, &metapb.Record{Body: &metapb.Record_State{State: piece}}, his.Partitions()...))

				closeCore(c) // log rebuild --close
				l := a.fillLog(reportsOf(c), 0)
				for _, n := range c.Nodes { // watchGenerations
					g, err := rescue.Newer(ctx, c.LogConfig("tool", dsv.NewIncarnation()), n.Rep.Config())
					if g != l.cfg.Generation || err != nil {
						t.Fatalf("%s sees %d, %v", n.ID, g, err)
					}
				}
				for _, n := range c.Nodes {
					n.Stop()
					if n.Store == nil {
						n.Reopen()
					}
				}
				for _, n := range c.Nodes { // Node.generation after errNewLog
					rows := func() (count int) {
						c.Must(replica.View(ctx, n.Store, func(tx store.Txn) error {
							all, _, err := tx.Scan(meta.Prefix(0), store.Page{})
							count = len(all)
							return err
						}))
						return count
					}
					before := rows()
					g, err := rescue.Follow(ctx, n.Store, c.LogConfig("tool", dsv.NewIncarnation()), slog.New(slog.DiscardHandler))
					if g.Number != l.cfg.Generation || err != nil || rows() < before {
						t.Errorf("%s follows log %d (the operator's is %d), err %v, rows of partition 0: %d -> %d", n.ID, g.Number, l.cfg.Generation, err, before, rows())
					}
				}
			})
		})
	}
}
