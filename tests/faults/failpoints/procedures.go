package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/keys/keeper"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/faults/failpoints/fail"
)

// procedure is work of many durable actions. It ends with a healthy cluster, in which it has had its effect.
type procedure struct {
	name  string
	roles string // that are hit. Where all nodes do the same, one role stands for both
	do    func(*job)
	keep  time.Duration // log.keep
}

var procedures = []procedure{
	{name: "restore", roles: "operator holder", do: (*job).restore},
	{name: "rotate", roles: "gateway holder", do: (*job).rotate},
	{name: "replace", roles: "operator gateway holder", do: func(j *job) { j.members("replace n1 NEW --yes") }},
	{name: "add-remove", roles: "operator gateway holder", do: func(j *job) { j.members("add NEW", "remove n1 --yes") }},
	{name: "stolen", roles: "operator gateway holder", do: func(j *job) { j.members("replace n1 NEW --yes --stolen") }},
	{name: "checkpoint", roles: "gateway holder", do: (*job).checkpoint, keep: 2 * time.Second},
	{name: "rebuild", roles: "operator holder", do: (*job).rebuild},
	{name: "move", roles: "operator holder", do: (*job).move},
	{name: "init", roles: "operator holder", do: (*job).init},
	{name: "restart", roles: "gateway", do: func(j *job) { j.begin(); j.restart(0, func() { j.store(2) }); j.healthy(); j.blackout() }},
	{name: "writes", roles: "gateway holder", do: (*job).lateWrites},
	{name: "token", roles: "operator gateway holder", do: (*job).token},
	{name: "keys", roles: "operator gateway holder", do: (*job).keys},
	{name: "keepers", roles: "holder", do: (*job).keepers},
	{name: "people", roles: "operator holder", do: (*job).newPeople},
	{name: "authority", roles: "operator", do: (*job).authority},
}

func (j *job) init() {
	j.armSteps()
	j.found()
	_, err := os.Stat(filepath.Join(j.Layout().Dir, "log.config")) // without it, only their folders tell who the nodes are
	j.must(err)
	j.serve()
}

// lateWrites: n2 gets each shard together with its COMMIT, and may take either first.
func (j *job) lateWrites() {
	j.options.Env = append(j.options.Env, fail.Writes+"=1")
	j.begin()
	for range 10 {
		_ = j.Node(1).Pause() // it may just have ended
		_ = j.put(j.ctx, j.at[0])
		_ = j.Node(1).Resume()
		j.healthy()
	}
}

// members puts n6 in the place of n1.
func (j *job) members(commands ...string) {
	j.begin()
	fresh, err := j.PlanNode("n6")
	j.must(err)
	j.mayEnd.Store("n1", nil)
	j.mayEnd.Store("n6", nil) // it is started before the command says so
	j.supervise(5)
	for _, c := range commands {
		j.sign(strings.Fields("member " + strings.Replace(c, "NEW", fresh, 1))...)
	}
	j.stop("n1", "writer")
	j.must(j.RemoveNode("n1"), j.connect())
	j.healthy()
}

// checkpoint: the log is trimmed while n1 is off, and n1 then takes the state from it.
func (j *job) checkpoint() {
	j.begin()
	j.restart(0, func() {
		j.store(100)
		j.until(func() error {
			s, err := j.at[2].Status(j.ctx)
			if err == nil && lists.Count(s.Partitions, func(p dsv.PartitionStatus) bool { return p.Begin > 50 }) == 0 {
				err = errors.New("the log is not trimmed")
			}
			return err
		})
	})
	j.healthy()
}

func (j *job) rebuild() {
	j.begin()
	j.must(j.LoseLog(j.ctx))
	j.until(func() error { return j.newLog(j.Layout()) })
	j.store(1)
	j.healthy()
}

// newLog runs dsvctl log rebuild once. The run before may have failed after its log was complete.
func (j *job) newLog(keys setup.Layout) error {
	out, err := j.try(j.Ctl(j.ctx, "log", "rebuild", "--yes", "--dir", j.Layout().Dir, "--with", keys.OperatorKey(1)))
	if bytes.Contains(out, []byte("the log still exists: n1, n2, n3, n4, n5")) {
		return nil
	}
	return err
}

func (j *job) move() {
	j.begin()
	old, err := j.MoveLog(j.ctx)
	j.must(err)
	defer old.Kill()
	move := []string{"log", "move", "--brokers", j.Topology().Log.Brokers[0], "--yes", "--dir", j.Layout().Dir, "--with", j.Layout().OperatorKey(1)}
	var trust []string
	j.until(func() error {
		out, err := j.try(j.Ctl(j.ctx, append(move, trust...)...))
		if j.role != "operator" && bytes.Contains(out, []byte("--trust NODE,NODE")) { // several nodes have restarted with the new brokers
			trust = []string{"--trust", "n1,n2,n3,n4,n5"}
			fmt.Printf("       %v: the command asks for --trust\n", j.sweep)
		}
		return err
	})
	j.must(old.Kill())
	j.store(1)
	j.healthy()
}

func (j *job) restore() {
	j.begin()
	j.stop("writer")
	j.healthy()
	old := j.Layout()
	for _, id := range []string{"n2", "n3", "n4"} {
		j.must(os.MkdirAll(j.path("safe-"+id), 0o700))
		out := j.ctl("backup", id, "--incremental", "--out", j.path("safe-"+id), "--cluster", old.CustodianCluster())
		j.options.Restore = append(j.options.Restore, regexp.MustCompile(`(?m)^/\S+\.dsvbackup$`).FindString(out))
	}
	key, err := custodian.ReadKey(old.CustodianKey("person-1"))
	j.must(err)
	j.end()
	j.options.Dir, j.options.Init = j.path("new-site"), []string{"--fingerprint", key.Cluster.ID}
	j.found()
	j.until(func() error {
		j.unseal(old)
		j.unseal(j.Layout()) // for a node that was open once
		return j.newLog(old)
	})
	j.must(os.Rename(old.OperatorKey(1), j.Layout().OperatorKey(1)), j.connect())
	j.healthy()
	j.holds = func() { j.refuses(old.Token()) }
}

// unseal gives the nodes the shares of two people, whose keys are in some directory.
func (j *job) unseal(keys setup.Layout) {
	for _, name := range j.people {
		_, _ = j.try(j.Ctl(j.ctx, "unseal", keys.CustodianKey(name), "--cluster", j.Layout().CustodianCluster())) // the caller sees if they open
	}
	time.Sleep(2 * time.Second)
}

// refuses: no node lets the token in a file read.
func (j *job) refuses(file string) {
	for i := range j.Nodes() {
		j.until(func() error {
			out, err := j.try(j.Ctl(j.ctx, "secret", "get", "-n", "steps", "KEY", "--token-file", file, "--addr", j.Endpoint(i)))
			if err == nil {
				j.must(fmt.Errorf("%s takes a revoked token", j.NodeID(i)))
			} else if bytes.Contains(out, []byte("revoked")) {
				return nil
			}
			return err
		})
	}
}

func (j *job) token() {
	j.begin()
	file := j.path("reader.token")
	j.ctl("token", "create", "--name", "reader", "--prefix", "steps", "--verb", "read", "--out", file, "--addr", j.Endpoint(0))
	j.ctl("secret", "get", "-n", "steps", "KEY", "--token-file", file)
	text, err1 := os.ReadFile(file)
	token, err2 := auth.ParseToken(bytes.TrimSpace(text))
	j.must(err1, err2)
	j.ctl("token", "revoke", token.ID, "--addr", j.Endpoint(0))
	j.holds = func() { j.refuses(file) }
	j.holds()
	j.healthy()
}

func (j *job) rotate() {
	j.begin()
	file := filepath.Join(j.DataDir(0), "root.check")
	old, err := keeper.ReadCheck(file)
	j.must(err)
	j.until(func() error {
		if now, err := keeper.ReadCheck(file); err != nil || now.Value != old.Value {
			return err
		}
		_, err := j.try(j.Ctl(j.ctx, "keys", "rotate", "n1"))
		return errors.Join(errors.New("n1 has its old key"), err)
	})
	j.until(func() error {
		if s, _ := j.at[0].Status(j.ctx); strings.Contains(fmt.Sprint(s.Alarms), "restart this node") {
			j.restart(0, func() {})
		}
		if left, _ := filepath.Glob(filepath.Join(j.DataDir(0), "retired*")); len(left) > 0 {
			return fmt.Errorf("%s is left", left)
		}
		return nil
	})
	j.healthy()
}

// keys: n1 gets a new member key, and each key of the operator replaces the other.
func (j *job) keys() {
	j.begin()
	l := j.Layout()
	j.mayEnd.Store("n1", nil)
	for _, c := range [][]string{{l.MemberKey("n1"), l.OperatorKey(1), "nodes", "new-key", "n1"},
		{l.OperatorKey(2), l.OperatorKey(1), "operator", "replace"}, {l.OperatorKey(1), l.OperatorKey(2), "operator", "replace"}} {
		old, err := os.ReadFile(c[0])
		j.ctl(append(c[2:], "--yes", "--dir", l.Dir, "--with", c[1])...)
		if now, _ := os.ReadFile(c[0]); bytes.Equal(now, old) {
			err = fmt.Errorf("%s is the old key", c[0])
		}
		j.must(err)
	}
	j.restart(0, func() {})
	j.healthy()
}

// keepers: k3 goes, and comes again. A node knows that after a restart.
func (j *job) keepers() {
	j.begin()
	all := lists.Map(j.Topology().Keepers.Keepers, func(k dsv.KeeperAddress) string { return string(k.Keeper) + "=" + k.Addr })
	for _, some := range [][]string{all[:2], all} {
		j.ctl("keepers", "reshare", "--threshold", "2", "--keepers", strings.Join(some, ","))
		j.restart(1, func() {})
		for _, cl := range j.at {
			j.until(func() error {
				s, err := cl.Status(j.ctx)
				if err == nil && len(s.Keepers) != len(some) {
					j.must(fmt.Errorf("%s has the keepers %v, and not %s", s.Node, s.Keepers, some))
				}
				return err
			})
		}
	}
	j.healthy()
}

func (j *job) newPeople() {
	j.begin()
	j.people = [2]string{"dana", "erik"}
	j.until(func() error {
		out, err := j.try(j.Ctl(j.ctx, "people", "set", "--dir", j.Layout().Dir, "2/person-1,dana,erik"))
		if m := regexp.MustCompile(`(\S+): is there, .* move it away`).FindSubmatch(out); m != nil {
			j.must(os.Remove(string(m[1])))
		}
		return err
	})
	for _, name := range j.people {
		j.ctl("unseal", j.Layout().CustodianKey(name), "--check")
	}
	j.healthy()
}

// authority changes it while everything is off: processes that run need 20 s after each command.
func (j *job) authority() {
	j.begin()
	j.stop()
	j.healthy()
	old, err := os.ReadFile(j.Layout().CACert())
	j.must(err, j.PowerOff())
	for _, c := range [][2]string{{"authority add", "already has two CAs"}, {"renew", ""}, {"authority drop --yes", "has only one CA"}} {
		j.until(func() error {
			out, err := j.try(j.Ctl(j.ctx, append(strings.Fields("certs "+c[0]), "--dir", j.Layout().Dir)...))
			if c[1] != "" && bytes.Contains(out, []byte(c[1])) { // the run before has failed after its last change
				return nil
			}
			return err
		})
	}
	if now, _ := os.ReadFile(j.Layout().CACert()); bytes.Contains(now, old) {
		j.must(errors.New("the old authority still counts"))
	}
	j.must(j.connect())
	j.blackout()
}
