package survival

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// event is one column of the table.
type event struct {
	name        string
	page, what  string // the page under docs whose steps run follows, and what the manual says of the event
	fromRelease bool   // it begins with a cluster of the last release
	run         func(*site)
}

var events = []*event{crash, newDisks, newMembers, storeMove, logRebuild, logMove, restore, upgrade, releaseRestore}

var crash = &event{
	name: "crash", page: "runbooks/power-cut.md", what: "All nodes, keepers and the broker are killed at once.",
	run: func(s *site) {
		s.must(s.PowerOff())
		s.must(s.PowerOn(s.ctx))
		s.unseal(func(name string) []string {
			return []string{"unseal", s.Layout().CustodianKey(name)}
		})
	},
}

var newDisks = &event{
	name: "new disks", page: "operate/members.md#replace-a-disk", what: "Each node in turn gets an empty disk.",
	run: func(s *site) {
		s.restartEach(func(i int) { s.must(os.RemoveAll(s.DataDir(i))) })
		s.verifyAudit()
	},
}

var newMembers = &event{
	name: "new members", page: "operate/members.md", what: "Each node in turn is replaced by one with a new name.",
	run: func(s *site) {
		for range s.Nodes() {
			old := s.NodeID(0)
			address, start, err := s.PlanNodeWithStart(old + "-b")
			s.must(err)
			started := make(chan error, 1)
			go func() { started <- start(s.ctx) }()
			s.operate("member", "replace", string(old), address, "--zone", s.topology().Zones.Of(old))
			s.must(errors.Join(<-started, s.RemoveNode(old)))
			s.connect()
			s.awaitStatus(healthy)
		}
		s.verifyAudit()
	},
}

var storeMove = &event{
	name: "store move", page: "install/stores.md#move-to-another-store", what: "Each node in turn moves from Badger to SQLite.",
	run: func(s *site) {
		s.restartEach(func(i int) { s.appendTo(s.Layout().NodeConfig(s.NodeID(i)), "store: {driver: sqlite}\n") })
		s.awaitMembers("on SQLite", func(m dsv.MemberStatus) bool { return m.Store == "sqlite" })
	},
}

var logRebuild = &event{
	name: "log rebuild", page: "runbooks/log-lost.md", what: "Kafka loses all its data.",
	run: func(s *site) {
		s.awaitLoad()
		s.stopLoad() // With a write in flight, the command may ask the operator whom to trust.
		s.must(s.LoseLog(s.ctx))
		s.retry(s.asOperator("log", "rebuild")...) // It refuses until the nodes have noticed the loss.
	},
}

var logMove = &event{
	name: "log move", page: "operate/move-kafka.md", what: "The log moves to another broker.",
	run: func(s *site) {
		old, err := s.MoveLog(s.ctx)
		s.must(err)
		defer func() { s.must(old.Kill()) }()
		s.operate("log", "move", "--brokers", s.Topology().Log.Brokers[0])
	},
}

var restore = &event{
	name: "restore", page: "operate/restore.md",
	what: "Three nodes are backed up, with writes in between. Then all is lost. What was written after the first backup may be gone.",
	run:  func(s *site) { s.restoreFrom(s.backUp()) },
}

var upgrade = &event{
	name: "upgrade", page: "operate/upgrade.md", fromRelease: true,
	what: "A cluster of release " + release.Latest().Name + " gets this version, and then `dsvctl log upgrade`.",
	run: func(s *site) {
		bin := release.Tree.Bin(s.t)
		s.restartEach(func(i int) { s.Node(i).Use(bin) })
		for i := range s.Keepers() {
			s.awaitKeepers()
			s.must(s.Keeper(i).Stop())
			s.Keeper(i).Use(bin)
			s.must(s.Keeper(i).Start())
		}
		s.awaitKeepers()
		s.Use(bin)
		s.operate("log", "upgrade")
	},
}

var releaseRestore = &event{
	name: "old backups", page: "operate/restore.md", fromRelease: true,
	what: "This version restores backups that release " + release.Latest().Name + " has made, without writes in between, and `dsvctl log upgrade` follows.",
	run: func(s *site) {
		s.awaitLoad()
		s.stopLoad()
		s.restoreFrom(s.backUp())
		s.retry(s.asOperator("log", "upgrade")...) // It refuses until all nodes answer.
	},
}

func (s *site) appendTo(file, line string) {
	text, err := os.ReadFile(file)
	s.must(err)
	s.must(os.WriteFile(file, append(text, line...), 0o600))
}

// restartEach stops one node after the other as soon as it may stop, changes it, and starts it again.
func (s *site) restartEach(change func(node int)) {
	for i := range s.Nodes() {
		s.ctl("nodes", "may-stop", string(s.NodeID(i)), "--wait", waitTimeout.String())
		s.must(s.Node(i).Stop())
		change(i)
		s.must(s.Node(i).Start())
		s.must(s.within(waitTimeout, func() error { _, err := s.nodes[i].Status(s.ctx); return err }))
	}
}

// verifyAudit is the last step of a planned replacement, which must raise no alarm.
func (s *site) verifyAudit() {
	if err := s.within(waitTimeout/3, func() error { return s.tryCtl([]string{"audit", "verify"}) }); err != nil {
		s.t.Error(err)
	}
}

// unseal has two of the three custodians run their command, until it reaches all nodes.
func (s *site) unseal(command func(name string) []string) {
	for _, name := range []string{"person-1", "person-3"} {
		s.retry(command(name)...)
	}
}

// backUp returns the files of the fewest backups that make a set.
func (s *site) backUp() (files []string) {
	s.awaitLoad()
	s.backingUp.Store(true)
	for i := range s.Topology().Quorum.K {
		dir := s.t.TempDir()
		s.ctl("backup", string(s.NodeID(i)), "--out", dir, "--cluster", s.Layout().CustodianCluster())
		made, err := filepath.Glob(filepath.Join(dir, "*.dsvbackup"))
		s.must(err)
		files = append(files, made...)
		s.awaitLoad()
	}
	return files
}

// restoreFrom ends the cluster, and puts a new one of the working tree in its place.
func (s *site) restoreFrom(backups []string, flags ...string) {
	s.stopLoad()
	s.backingUp.Store(false)
	old := s.Layout()
	id := s.topology().Cluster.ID
	s.must(s.Close())
	s.start(cluster.Options{Restore: backups, Init: append(flags, "--fingerprint", id)})
	s.unseal(func(name string) []string { return s.PrintedArgs("unseal", "KEY_FILE", old.CustodianKey(name)) })
	rebuild := s.PrintedArgs("log rebuild", "OPERATOR_KEY", s.operatorKey)
	s.retry(append(rebuild, "--yes", "--keep-token", strings.Join(s.kept, ","))...) // It refuses while a node reads its backup.
	s.connect()
}

func (s *site) awaitMembers(what string, is func(dsv.MemberStatus) bool) {
	s.awaitStatus(func(status dsv.Status) error {
		for _, m := range status.Members {
			if !is(m) {
				return fmt.Errorf("%s is not %s", m.Node, what)
			}
		}
		return nil
	})
}
