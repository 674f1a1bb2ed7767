package health

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func down(node string) *Finding {
	return MemberDown.Newf("%s does not answer", node).About(node, "%s do not answer")
}

func TestEachKindHasANextStep(t *testing.T) {
	for _, k := range catalog {
		if !strings.HasSuffix(k.next, ".") {
			t.Errorf("%s has no sentence in next.go", k.id)
		}
	}
}

func TestCausesHaveNoCycle(t *testing.T) {
	var walk func(k *Kind, path []*Kind)
	walk = func(k *Kind, path []*Kind) {
		if slices.Contains(path, k) {
			t.Fatalf("%s explains itself", k.id)
		}
		for _, cause := range causesOf[k] {
			walk(cause, append(path, k))
		}
	}
	for k := range causesOf {
		walk(k, nil)
	}
}

func TestAKnownCauseGoesBeforeTheLikeliest(t *testing.T) {
	found := new(Assessment).Update(time.Now(), []*Finding{
		down("n3"),
		NoReadQuorum.Newf("no reads").DueTo(MemberUnjoined),
		MemberUnjoined.Newf("the others wait for Kafka"),
		LogDown.Newf("no leader"),
	})
	if found[0].Text != "no leader" || found[0].Severity != "unavailable" || found[3].Text != "n3 does not answer" {
		t.Errorf("got %+v", found)
	}
}

func TestCauseComesFirstAndOnce(t *testing.T) {
	var got []string
	for _, f := range new(Assessment).Update(time.Now(), []*Finding{
		BackupOld.Newf("old"),
		RootKeyAtRisk.Newf("key of n1").About("n1", "keys of %s"),
		RootKeyAtRisk.Newf("key of n2").About("n2", "keys of %s"),
		NoWriteQuorum.Newf("no writes"),
		down("n5"),
		down("n4"),
		KeeperDown.Newf("k3 is off"),
	}) {
		got = append(got, fmt.Sprintf("%s|%s|%s", f.Text, f.Severity, f.CausedBy))
	}
	want := []string{
		"n4, n5 do not answer|read-only|", "no writes|read-only|member-down",
		"k3 is off|key-at-risk|", "keys of n1, n2|key-at-risk|keeper-down",
		"old|warning|",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestSinceLastsAsLongAsTheFinding(t *testing.T) {
	var a Assessment
	at := func(second int64, findings ...*Finding) { a.Update(time.Unix(second, 0), findings) }
	expect := func(second int64) {
		t.Helper()
		if got := a.Findings(); len(got) != 1 || got[0].Since.Unix() != second {
			t.Errorf("got %v, want one since second %d", got, second)
		}
	}
	at(10, down("n5"))
	at(20, down("n4"), down("n5"))
	at(15) // A slow search ends after a later one.
	expect(10)
	at(30, down("n4"))
	expect(20)
	if !a.Matches([]*Finding{down("n4")}) || a.Matches([]*Finding{down("n5")}) || a.Matches(nil) {
		t.Error("Matches does not go by kind and subject")
	}
	at(40)
	at(50, down("n4"))
	expect(50)
}

func TestJournalLogsEachChangeOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		var a Assessment
		j := Journal{Log: slog.New(slog.NewTextHandler(&out, nil))}
		lasts := func(seconds int, findings ...*Finding) {
			for range seconds {
				j.Write(a.Update(time.Now(), findings))
				time.Sleep(time.Second)
			}
		}
		lasts(1, MissingShards.Newf("on its way"))
		lasts(10, down("n5"))
		lasts(10, down("n4"), down("n5"), NoWriteQuorum.Newf("an effect"))
		lasts(10, SecretsExposed.Newf("secrets of payroll"))
		want := []string{
			`begins" finding=member-down`, `changes" finding=member-down severity=read-only`,
			`ends" finding=member-down lasted=20s`, `begins" finding=secrets-exposed`,
		}
		lines := slices.Collect(strings.Lines(out.String()))
		if !slices.EqualFunc(lines, want, strings.Contains) || strings.Contains(out.String(), "payroll") {
			t.Errorf("the log is:\n%s", &out)
		}
	})
}
