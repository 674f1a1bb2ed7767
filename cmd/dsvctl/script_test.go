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
	"strconv"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"dsvctl": scriptMain})
}

// TestScripts runs testdata/*.txtar: each has a node of its own, real TLS, and
// the token files admin.token, operator.token (everything else), reader.token (read and list
// under team-a) and unknown.token, and the operator's signing.key.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata",
		RequireExplicitExec: true,
		Condition:           modeIs("ordinary"),
		Setup: func(env *testscript.Env) error {
			n := apitest.Serve(t, nil)
			env.Values[nodeKey{}] = stage(n)
			for name, token := range map[string]string{
				"admin": n.Token(auth.Admin, ""), "operator": n.Token(auth.AllVerbs, ""), "reader": n.Token(auth.Read|auth.List, "team-a"), "creator": n.Token(auth.Create, "team-a"),
				"unknown": string(auth.NewToken().Text().Reveal()),
			} {
				if err := os.WriteFile(filepath.Join(env.WorkDir, name+".token"), []byte(token+"\n"), 0o600); err != nil {
					return err
				}
			}
			if err := identity.WriteKeyFile(filepath.Join(env.WorkDir, "signing.key"), dsv.SecretOf(n.Cluster.Operator.Seed())); err != nil {
				return err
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

			"outcome": outcome,
			"now":     now,
		},
	})
}

// now sets a variable to the time: now NAME
func now(ts *testscript.TestScript, _ bool, args []string) {
	ts.Setenv(args[0], time.Now().UTC().Format("2006-01-02T15:04:05.000000Z"))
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
