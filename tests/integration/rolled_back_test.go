package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Three nodes and the log go back to snapshots, while n4 and n5 know better. The status of either side says that first,
// and the runbook's cure keeps the newest value and a revocation, given one of the three newer disks.
func TestStatusAfterMostMachinesWentBack(t *testing.T) {
	long.Slow(t)
	embeddedOnly(t)
	w := ownWorld(t, "rolled-back", 5)
	lay := w.Layout()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctl := func(line string, stdin []byte) (string, int) {
		cmd := w.Ctl(t.Context(), strings.Fields(line)...)
		cmd.Stdin = strings.NewReader(string(stdin))
		return exitOf(t, cmd)
	}
	succeeds := func(line string) {
		t.Helper()
		if out, code := ctl(line, nil); code != 0 {
			t.Fatalf("%s: exit code %d\n%s", line, code, out)
		}
	}
	disks := []string{w.DataDir(0), w.DataDir(1), w.DataDir(2), filepath.Join(filepath.Dir(lay.Dir), "broker")}
	whileOff := func(change func(disk string) error) {
		t.Helper()
		must(errors.Join(w.Node(0).Kill(), w.Node(1).Kill(), w.Node(2).Kill(), w.StopLog()))
		for _, disk := range disks {
			must(change(disk))
		}
		must(w.StartLog(t.Context()))
		must(errors.Join(w.Node(0).Start(), w.Node(1).Start(), w.Node(2).Start()))
	}
	// says waits until the status has a line with each phrase. Its first finding must be the disagreement.
	says := func(arguments string, code int, phrases ...string) {
		t.Helper()
		until(t, "status "+arguments, func() error {
			out, got := ctl("status "+arguments, nil)
			_, findings, _ := strings.Cut(out, "\n")
			lacks := func(phrase string) bool { return !strings.Contains(out, phrase) }
			if got != code || !strings.HasPrefix(findings, "  ALARM the nodes disagree") || slices.ContainsFunc(phrases, lacks) {
				return fmt.Errorf("exit code %d\n%s", got, out)
			}
			if !lacks("rebuild --close") || !lacks("Start the nodes that are down, or check") {
				return fmt.Errorf("it takes a side:\n%s", out)
			}
			return nil
		})
	}

	leaked := filepath.Join(t.TempDir(), "leaked.token")
	succeeds("token create leaked --prefix / --verb observe --out " + leaked)
	whileOff(func(disk string) error { return exec.Command("cp", "-a", disk, disk+".snapshot").Run() })
	until(t, "the restarts raise no alarm, and end", func() error {
		out, code := ctl("status", nil)
		if strings.Contains(out, health.MembersDisagree.ID()) {
			t.Fatalf("a false alarm:\n%s", out)
		}
		if code != 0 {
			return errors.New(out)
		}
		return nil
	})
	w.healthy(t)
	p := pathOf(t, "app", "KEY")
	for range 10 {
		_, err := w.at[0].Put(t.Context(), p, secret("newest"), nil)
		must(err)
	}
	succeeds("token revoke leaked --yes")
	until(t, "all nodes have the newest version", func() error {
		shards, err := w.at[0].Shards(t.Context(), p)
		for _, v := range shards.Versions {
			if slices.ContainsFunc(v.Holders, func(h dsv.HolderShard) bool { return h.State != "good" }) {
				return fmt.Errorf("%+v", v)
			}
		}
		return err
	})
	whileOff(func(disk string) error {
		return errors.Join(os.Rename(disk, disk+".newer"), os.Rename(disk+".snapshot", disk))
	})

	const sides = "applied on n4, n5 are missing from the log that is followed by n1, n2, n3"
	says("--addr "+w.Endpoint(0), 6, sides, "has records that the log lacks", health.MembersDisagree.Runbook())
	says("--addr "+w.Endpoint(3), 7, sides, "follows the log")
	says("--addr "+w.Endpoint(3)+","+w.Endpoint(0)+" --token-file "+leaked, 6, sides, "that n1 accepts is refused by n4, n5")
	until(t, "n1 raises the alarm by itself", func() error {
		s, err := w.at[0].Status(t.Context())
		if err == nil && (len(s.Alarms) == 0 || s.Findings[0].ID != health.MembersDisagree.ID()) {
			err = fmt.Errorf("%+v", s.Findings)
		}
		return err
	})
	token, err := w.Token()
	must(err)
	until(t, "a token from a pipe reaches all members", func() error {
		out, _ := ctl("status -o json --token-file /dev/stdin --addr "+w.Endpoint(0), token.Reveal())
		var s struct{ Answers []struct{ State string } }
		err := json.Unmarshal([]byte(out), &s)
		if err != nil || len(s.Answers) != 5 || s.Answers[4].State != dsv.Unavailable {
			return fmt.Errorf("%v\n%s", err, out)
		}
		return nil
	})

	must(w.Node(2).Kill())
	must(errors.Join(os.RemoveAll(disks[2]), os.Rename(disks[2]+".newer", disks[2])))
	must(w.Node(2).Start())
	says("--addr "+w.Endpoint(0), 7, "applied on n3, n4, n5 are missing")
	succeeds("log rebuild --close --trust n3,n4,n5 --yes --dir " + lay.Dir + " --with " + lay.OperatorKey(1))
	w.healthy(t)
	succeeds("status")
	if got, err := w.at[0].Get(t.Context(), p, nil); err != nil || string(got.Value.Reveal()) != "newest" {
		t.Errorf("the newest value is lost: %v", err)
	}
	if out, _ := ctl("status --token-file "+leaked, nil); !strings.Contains(out, "the token was revoked") {
		t.Errorf("the revocation is lost:\n%s", out)
	}
}
