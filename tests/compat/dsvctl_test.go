package compat

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/tests/compat/release"
)

// watchDsvctl returns the check that the tree's nodes serve the old dsvctl before the level is raised.
func (old *oldCluster) watchDsvctl() check {
	return check{"the old dsvctl works", func(t *testing.T) {
		s := old.site
		written := writeSample(t, s, old.bin, "third")
		written.check(t, s, s.content(t))
		old.settle(t)
		s.mustCtl(t, old.bin, "backup", "verify", old.backUp(t, 0, t.TempDir()), "--cluster", old.Layout().CustodianCluster())
		compareAnswers(t, s, old.bin, release.Tree.Bin(t))
	}}
}

// useOldDsvctl checks what docs/operate/upgrade.md says of the old dsvctl after the level is raised.
func (old *oldCluster) useOldDsvctl(t *testing.T) {
	s, bin := old.site, release.Tree.Bin(t)
	t.Run("it ends children by their accessors", old.endChildren)
	t.Run("it works as a client", func(t *testing.T) {
		written := writeSample(t, s, old.bin, "fourth")
		written.check(t, s, s.content(t))
		compareAnswers(t, s, old.bin, bin)
		s.mustCtl(t, old.bin, "unseal", old.Layout().CustodianKey(custodians[0]), "--check")
	})
	t.Run("it reads after a change, and keeps no backup that it cannot verify", func(t *testing.T) {
		s.mustCtl(t, bin, "protect", "payments", "--yes", "--dir", s.lay.Dir, "--with", s.lay.OperatorKey(1))
		old.settle(t)
		s.endToEndCtl(t, old.bin, "", "secret", "get", protectedPrefix+":first") // A client reads CONFIGs of any level.
		folder := t.TempDir()
		if old.release.Level == format.Newest {
			s.mustCtl(t, bin, "backup", "verify", old.backUp(t, 0, folder), "--cluster", s.lay.CustodianCluster())
			return
		}
		_, err := s.ctl(t, old.bin, "", "backup", "n1", "--out", folder, "--cluster", old.Layout().CustodianCluster())
		if err == nil || !strings.Contains(err.Error(), "too old") {
			t.Errorf("it says: %v", err)
		}
		if left, err := os.ReadDir(folder); err != nil || len(left) > 0 {
			t.Errorf("it leaves %v: %v", left, err)
		}
	})
}

// endChildren gives the old dsvctl accessors as the tree's nodes spell them.
func (old *oldCluster) endChildren(t *testing.T) {
	s := old.site
	parent := s.client(t, s.lay.Token(), s.endpoints...)
	for _, command := range []string{"token revoke", "access logout --accessor"} {
		child, err := parent.CreateChildToken(t.Context(), time.Hour)
		must(t, err)
		s.mustCtl(t, old.bin, append(strings.Fields(command), child.Accessor)...)
		eventually(t, func() error {
			if _, err := parent.LookupChild(t.Context(), dsv.TokenRef{Accessor: child.Accessor}); dsv.KindOf(err) != dsv.KindNotFound {
				return errors.Join(errors.New("the child outlasts "+command), err)
			}
			return nil
		})
	}
	s.useEndToEndChild(t, old.bin)
}

// compareAnswers checks that scripts get the same exit codes from both programs, and every JSON field of the old one.
func compareAnswers(t *testing.T, s site, oldBin, newBin string) {
	commands := []string{
		"status",
		"ns list",
		"token list",
		"shards first:PLAIN",
		"secret list -n first --deleted",
		"secret get first:PLAIN --version 2",
		"secret history first:UNDELETED",
		"secret history first:PARTLY",
		"secret get first:MISSING",
		"secret get first:DELETED",
		"secret get first:PARTLY --version 1",
		"secret create first:PLAIN -",
		"secret put first:PLAIN - --if-version 1",
		"secret get first:PLAIN --no-such-flag",
		"whoami",
		"secret metadata first:LABELED",
		"secret history first:LABELED",
		"secret get first:HIDDEN --version 1",
		"ns limits first/limited",
		"role list",
		"issuer show first",
		"binding show first/job",
		"audit list first:PLAIN --operation put",
		"audit readers first:PLAIN",
		"audit exposed first-active",
		"audit verify",
		"mount list",
		"secret history first:DONE",
		"access who first:PLAIN",
		"secret get protected:first",
		"ns limits first/locked",
		"secret purge first/locked:KEPT --yes",
		"issuer show first-e2e",
		"secret metadata rotation/first:HALF",
		"secret get first:MOVED",
		"secret history first/copy:EXPOSED",
	}
	for _, command := range commands {
		args := append(strings.Fields(command), "-o", "json")
		oldOut, oldErr := s.ctl(t, oldBin, "value", args...)
		newOut, newErr := s.ctl(t, newBin, "value", args...)
		if exitCode(t, oldErr) != exitCode(t, newErr) {
			t.Errorf("the exit code of %s has changed:\nold: %v\nnew: %v", command, oldErr, newErr)
		}
		if oldErr == nil && newErr == nil {
			report(t, jsonFields(t, command, oldOut).without(jsonFields(t, command, newOut)))
		}
	}
}

// jsonFields returns the path and type of each value in the JSON output of a command.
func jsonFields(t *testing.T, command, text string) facts {
	t.Helper()
	var root any
	must(t, json.Unmarshal([]byte(text), &root))
	fields := facts{}
	var add func(path string, value any)
	add = func(path string, value any) {
		fields[fmt.Sprintf("%s: %s is a %T", command, path, value)] = true
		for name, field := range asObject(value) {
			add(path+"."+name, field)
		}
		elements, _ := value.([]any)
		for _, element := range elements {
			add(path+"[]", element)
		}
	}
	add("", root)
	return fields
}

func TestOutputComparisonCanFail(t *testing.T) {
	before := jsonFields(t, "list", `{"names": [{"key": "A", "version": 1}]}`)
	breaks := before.without(jsonFields(t, "list", `{"names": [{"name": "A", "version": "1"}]}`))
	expectBreak(t, breaks, ".names[].key is a string")
	expectBreak(t, breaks, ".names[].version is a float64")
}
