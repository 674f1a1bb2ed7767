package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

const raftNodes = 3

// baoConfig takes a node's folder, its API address, its cluster address, a certificate, its key, and raft's multiplier.
// Standbys answer no reads, because theirs can be stale.
const baoConfig = `
log_level    = "warn"
api_addr     = "https://%[2]s"
cluster_addr = "https://%[3]s"
disable_standby_reads = true
storage "raft" {
  path = "%[1]s"
  performance_multiplier = %[6]d
}
listener "tcp" {
  address         = "%[2]s"
  cluster_address = "%[3]s"
  tls_cert_file   = "%[4]s"
  tls_key_file    = "%[5]s"
}
audit "file" "file" {
  options {
    file_path = "audit.log"
  }
}
`

// openBao has what it takes to start a node again.
type openBao struct {
	system  *system
	program string
	servers []*exec.Cmd
	addrs   []string // of all nodes
	unseal  object
}

// startOpenBao starts three raft nodes with the hosts and certificates of DSV's. Clients get the root token.
func startOpenBao(ctx context.Context, o options, ours *cluster.Cluster, dir string) (_ *system, err error) {
	step("starting OpenBao")
	ports, err := dev.FreePorts(2 * raftNodes)
	if err != nil {
		return nil, err
	}
	s := &system{name: "OpenBao", tls: ours.Roots(), caFile: ours.Layout().CACert(), network: o.network}
	b := &openBao{system: s, program: o.bao}
	s.failover = b
	s.stop = func() {
		for _, server := range b.servers {
			_ = server.Process.Kill()
			_ = server.Wait()
		}
	}
	defer func() {
		if err != nil {
			s.stop()
			log, _ := os.ReadFile(filepath.Join(dir, "bao0", "log"))
			err = fmt.Errorf("OpenBao: %w\n%s", err, log)
		}
	}()
	for i := range raftNodes {
		files := setup.Identity(ours.Layout().Node(ours.NodeID(i)))
		host, start := o.network.machine().Of(string(ours.NodeID(i)))
		home := filepath.Join(dir, fmt.Sprint("bao", i))
		api := fmt.Sprint(host, ":", ports[2*i])
		raft := fmt.Sprint(host, ":", ports[2*i+1])
		config := fmt.Sprintf(baoConfig, home, api, raft, files.Cert, files.Key, o.raftMultiplier)
		if err := makeBaoHome(home, config); err != nil {
			return nil, err
		}
		server, err := startBaoNode(o.bao, home, start)
		if err != nil {
			return nil, err
		}
		b.servers = append(b.servers, server)
		s.nodes = append(s.nodes, server.Process.Pid)
		b.addrs = append(b.addrs, api)
	}
	s.addrs = b.addrs[:1]
	s.allAddrs = b.addrs
	return s, b.formRaft(ctx)
}

func makeBaoHome(home, config string) error {
	if err := os.Mkdir(home, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(home, "bao.hcl"), []byte(config), 0o600)
}

func startBaoNode(program, home string, start func(*exec.Cmd) error) (*exec.Cmd, error) {
	log, err := os.Create(filepath.Join(home, "log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	server := exec.Command(program, "server", "-config=bao.hcl")
	server.Dir = home
	server.Env = []string{"HOME=" + home}
	server.Stdout = log
	server.Stderr = log
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return server, start(server)
}

type object = map[string]any

// baoCall is one step of setting OpenBao up.
type baoCall struct {
	addr, method, path string
	body               object
	done               func(baoAnswer) bool // if nil, any success will do
}

// baoAnswer has the fields that the steps need of any answer.
type baoAnswer struct {
	Keys      []string
	RootToken string `json:"root_token"`
	Leader    string `json:"leader_address"`
	Applied   uint64 `json:"raft_applied_index"`
	Data      struct {
		Voters []string
		Audit  object `json:"file/"`
	}
}

// formRaft returns when all nodes vote, the audit device is on, and the mount "secret" serves.
func (b *openBao) formRaft(ctx context.Context) error {
	s := b.system
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	ca, err := os.ReadFile(s.caFile)
	if err != nil {
		return err
	}
	active := b.addrs[0]
	first, err := baoCall{active, "POST", "sys/init", object{"secret_shares": 1, "secret_threshold": 1}, nil}.await(ctx, s)
	if err != nil {
		return err
	}
	s.token = first.RootToken
	b.unseal = object{"key": first.Keys[0]}
	join := object{"leader_api_addr": "https://" + active, "leader_ca_cert": string(ca)}
	calls := []baoCall{
		{active, "POST", "sys/unseal", b.unseal, nil},
		{active, "POST", "sys/mounts/secret", object{"type": "kv", "options": object{"version": "2"}}, nil},
		{active, "POST", "sys/storage/raft/autopilot/configuration", object{"server_stabilization_time": "1s"}, nil},
	}
	for _, standby := range b.addrs[1:] {
		calls = append(calls,
			baoCall{standby, "POST", "sys/storage/raft/join", join, nil},
			baoCall{standby, "POST", "sys/unseal", b.unseal, nil})
	}
	calls = append(calls,
		baoCall{active, "GET", "sys/storage/raft/autopilot/state", nil, func(a baoAnswer) bool { return len(a.Data.Voters) == raftNodes }},
		baoCall{active, "GET", "sys/audit", nil, func(a baoAnswer) bool { return a.Data.Audit != nil }},
		baoCall{active, "GET", "secret/config", nil, nil})
	for _, call := range calls {
		if _, err := call.await(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// await repeats the call until it is done.
func (c baoCall) await(ctx context.Context, s *system) (baoAnswer, error) {
	for {
		answer, err := c.try(ctx, s)
		if err == nil || ctx.Err() != nil {
			return answer, err
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func (c baoCall) try(ctx context.Context, s *system) (answer baoAnswer, err error) {
	conn, err := s.dial(context.WithoutCancel(ctx), c.addr)
	if err != nil {
		return answer, err
	}
	defer conn.Close()
	var body []byte
	if c.body != nil {
		if body, err = json.Marshal(c.body); err != nil {
			return answer, err
		}
	}
	text, err := conn.call(c.method, c.path, body)
	if err != nil || len(text) == 0 {
		return answer, err
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return answer, err
	}
	if c.done != nil && !c.done(answer) {
		return answer, fmt.Errorf("%s still answers %s", c.path, text)
	}
	return answer, nil
}
