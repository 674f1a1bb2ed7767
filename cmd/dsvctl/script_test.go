package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"dsvctl": scriptMain})
}

type nodeKey struct{}

// served is the node behind one script.
type served struct {
	*apitest.Gateway
	*apitest.Node
}

// TestScripts runs testdata/*.txtar: each has a node of its own, real TLS, and
// the token files admin.token, operator.token (everything else), reader.token (read and list
// under team-a) and unknown.token.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata",
		RequireExplicitExec: true,
		Condition:           modeIs("ordinary"),
		Setup: func(env *testscript.Env) error {
			v := apitest.New()
			n := apitest.Serve(t, v, nil)
			env.Values[nodeKey{}] = served{v, n}
			v.SetStatus(dsv.Status{Node: "n1", Members: []dsv.MemberStatus{{Node: "n1", Addr: strings.TrimPrefix(n.URL, "https://")}}})
			for name, token := range map[string]string{
				"admin": v.Token(auth.Admin, ""), "operator": v.Token(auth.AllVerbs, ""), "reader": v.Token(auth.Read|auth.List, "team-a"), "creator": v.Token(auth.Create, "team-a"),
				"unknown": string(auth.NewToken().Text().Reveal()),
			} {
				if err := os.WriteFile(filepath.Join(env.WorkDir, name+".token"), []byte(token+"\n"), 0o600); err != nil {
					return err
				}
			}
			if err := writeOtherCA(filepath.Join(env.WorkDir, "other.pem")); err != nil {
				return err
			}
			env.Setenv("XDG_CONFIG_HOME", filepath.Join(env.WorkDir, "config"))
			env.Setenv("HOME", env.WorkDir)
			env.Setenv("DSV_ADDR", n.URL)
			env.Setenv("DSV_CA", n.CAFile)
			env.Setenv("DSV_ADMIN_TOKEN_FILE", filepath.Join(env.WorkDir, "admin.token"))
			env.Setenv("DSV_TOKEN_FILE", filepath.Join(env.WorkDir, "operator.token"))
			return nil
		},
		Cmds: map[string]func(ts *testscript.TestScript, neg bool, args []string){
			"code":  code,
			"mode":  mode,
			"fail":  fail,
			"state": state,
			"seal":  seal,

			"outcome": func(ts *testscript.TestScript, _ bool, args []string) {
				ts.Value(nodeKey{}).(served).Gateway.SetOutcome(args[0])
			},
		},
	})
}

// writeOtherCA writes a certificate that signed nothing here.
func writeOtherCA(path string) error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		return err
	}
	return os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600)
}

// code runs the rest and asks for the exit code: code 3 dsvctl secret get …
func code(ts *testscript.TestScript, _ bool, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	if err := ts.Exec(args[1], args[2:]...); err != nil {
		exit, ok := err.(interface{ ExitCode() int })
		if !ok {
			ts.Fatalf("%v", err)
		}
		got = exit.ExitCode()
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// mode asks for the permissions of a file: mode 600 FILE
func mode(ts *testscript.TestScript, _ bool, args []string) {
	info, err := os.Stat(ts.MkAbs(args[1]))
	ts.Check(err)
	if got := strconv.FormatUint(uint64(info.Mode().Perm()), 8); got != args[0] {
		ts.Fatalf("mode %s, want %s", got, args[0])
	}
}

// fail makes calls of a name fail from now on: fail get 503 not_enough_shards;
// fail without arguments ends it.
// Several pairs of status and code are given in turn, and "200 ok" lets a call through.
func fail(ts *testscript.TestScript, _ bool, args []string) {
	v := ts.Value(nodeKey{}).(served).Gateway
	if len(args) == 0 {
		v.FailWith(nil)
		return
	}
	var calls atomic.Int32
	answers := slices.Collect(slices.Chunk(args[1:], 2))
	v.FailWith(func(op string) error {
		if op != args[0] {
			return nil
		}
		answer := answers[int(calls.Add(1)-1)%len(answers)]
		status, err := strconv.Atoi(answer[0])
		if err != nil || status == 200 {
			return err
		}
		return &dsv.Error{
			Kind: dsv.KindOfStatus(status), Code: dsv.Code(answer[1]), Detail: "as the test wants",
			Have: 2, Need: 3, Silent: []string{"n2", "n4"}, Operation: dsv.TxID{Partition: 1}.String(),
		}
	})
}

// state sets what status answers: state degraded
func state(ts *testscript.TestScript, _ bool, args []string) {
	at := dsv.Time{Time: apitest.Epoch}
	ts.Value(nodeKey{}).(served).Gateway.SetStatus(dsv.Status{
		Cluster: "test", Node: "n1", Software: "0.1", State: args[0], Why: []string{"n2 does not answer"},
		Quorum: dsv.Quorum{K: 3, N: 5, W: 4}, Reachable: 4, Margin: 1,
		Members: []dsv.MemberStatus{
			{Node: "n1", Addr: "h1:1", State: "alive", Position: 42, Shards: 7, DiskFree: 600 << 20, RTT: 0.4, LastSeen: at, MustRun: []string{"n2 does not answer", "n3 does not have all its shards yet"}},
			{Node: "n2", Addr: "127.0.0.1:0", State: "dead", Sealed: true, Position: 40, Lag: 2, Shards: -1, Holes: -1, Staged: -1, DiskFree: -1},
		},
		Keepers:    []dsv.KeeperStatus{{Keeper: "k1", Reachable: true, Holds: true, Generation: 1, LastSeen: at}, {Keeper: "k2", Problem: "connection refused"}},
		Log:        dsv.LogStatus{Brokers: []string{"b1:9092"}, Available: true, Good: true, Records: 42},
		Partitions: []dsv.PartitionStatus{{Partition: 0, Applied: 10, End: 13, T: at}, {Partition: 1, End: 0, Diverged: "gap at 7"}},
	})
}

// seal seals the node: seal REASON, or unseals it again: seal
func seal(ts *testscript.TestScript, _ bool, args []string) {
	n := ts.Value(nodeKey{}).(served).Node
	if len(args) == 0 {
		n.Sealed.Store(nil)
		return
	}
	n.Sealed.Store(&args[0])
}

// TestExitCodes maps every kind of answer.
func TestExitCodes(t *testing.T) {
	for status, want := range map[int]int{
		400: exit.Usage, 401: exit.Denied, 403: exit.Denied, 404: exit.NotFound, 405: exit.Server, 409: exit.Conflict, 410: exit.NotFound, 412: exit.Conflict,
		413: exit.Usage, 415: exit.Usage, 422: exit.Conflict, 429: exit.Server, 500: exit.Server, 502: exit.Server, 503: exit.Unavailable, 504: exit.Server, 507: exit.Server,
	} {
		if got := (&cmdutil.App{Stderr: io.Discard}).Report(t.Context(), &dsv.Error{Kind: dsv.KindOfStatus(status)}); got != want {
			t.Errorf("%d: exit code %d, want %d", status, got, want)
		}
	}
}
