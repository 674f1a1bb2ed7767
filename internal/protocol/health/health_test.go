package health

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/dsvault/dsv"
)

func TestEachKindHasARunbook(t *testing.T) {
	for _, k := range catalog {
		_, err := os.Stat(filepath.Join("..", "..", "..", k.Runbook()))
		if err != nil {
			t.Errorf("the runbook of %s: %v", k.ID(), err)
		}
	}
}

func TestIDsAreWellFormedAndDistinct(t *testing.T) {
	wellFormed := regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`)
	seen := map[string]bool{}
	for _, k := range catalog {
		if !wellFormed.MatchString(k.ID()) {
			t.Errorf("%q is not lowercase words with hyphens", k.ID())
		}
		if seen[k.ID()] {
			t.Errorf("two kinds have the id %q", k.ID())
		}
		seen[k.ID()] = true
	}
}

func TestFindingWrapsItsCause(t *testing.T) {
	cause := dsv.E(dsv.KindUnavailable, dsv.CodeDiskFull, "the disk is full")
	f := DiskFull.Because(cause)
	if want := "the disk is full. See docs/runbooks/disk-full.md"; f.Error() != want {
		t.Errorf("got %q, want %q", f, want)
	}
	if dsv.AsError(f) != cause {
		t.Errorf("a client would get %v", dsv.AsError(f))
	}
	nested := NewLogUnfollowed.Newf("it stays: %w", f)
	if want := "it stays: the disk is full. See docs/runbooks/disk-full.md"; nested.Error() != want {
		t.Errorf("got %q, want %q", nested, want)
	}
	if f := DiskFull.Because(nil); f != nil {
		t.Errorf("no cause gives the finding %v", f)
	}
}

// always returns a detector that always reports a finding of kind k.
func always(k *Kind, cause error) func() *Finding {
	return func() *Finding { return k.Because(cause) }
}

func TestEffectsCloseGates(t *testing.T) {
	cause := errors.New("cause")
	for _, c := range []struct {
		kind                      *Kind
		authenticate, read, write error
	}{
		{kind: TokensStale, authenticate: cause},
		{kind: ReplicaFailed, read: cause, write: cause},
		{kind: DiskFull, write: cause},
		{kind: DiskLow},
		{kind: LogDamaged},
	} {
		var m Monitor
		m.Register(always(c.kind, cause), c.kind)
		got := [...]error{m.CanAuthenticate(), m.CanRead(0), m.CanWrite(0)}
		if want := [...]error{c.authenticate, c.read, c.write}; got != want {
			t.Errorf("%s: the gates say %v, want %v", c.kind.ID(), got, want)
		}
	}
}

func TestFindingOfAPartitionClosesOnlyItsGates(t *testing.T) {
	var m Monitor
	m.RegisterPartition(func(p dsv.Partition) *Finding {
		if p != 1 {
			return nil
		}
		return PartitionStopped.Newf("stopped")
	}, PartitionStopped)
	if m.CanRead(1) == nil || m.CanWrite(1) == nil {
		t.Error("the stopped partition is open")
	}
	if err := errors.Join(m.CanRead(0), m.CanWrite(0), m.Check(ClosesRead)); err != nil {
		t.Errorf("more than that partition is closed: %v", err)
	}
}

func TestFirstSelectedFindingWins(t *testing.T) {
	full, low := errors.New("full"), errors.New("low")
	var m Monitor
	m.Register(always(DiskFull, full), DiskFull, VersionTooOld)
	m.Register(always(DiskLow, low), DiskLow)
	if err := m.Refusal(DiskLow, StopsApplying); err != full {
		t.Errorf("got %v, want the finding of the earlier detector", err)
	}
	if err := m.Refusal(DiskLow); err != low {
		t.Errorf("got %v, want the selected finding", err)
	}
	if f := m.Find(FailsReadiness); f != nil {
		t.Errorf("got %v, whose own kind lacks the effect", f)
	}
}

func TestUnselectedDetectorsDoNotRun(t *testing.T) {
	var m Monitor
	m.Register(func() *Finding {
		t.Error("a detector that may read the disk ran for a request")
		return nil
	}, LogTruncated)
	if err := errors.Join(m.CanAuthenticate(), m.CanRead(0), m.CanWrite(0), m.Check(StopsApplying)); err != nil {
		t.Error(err)
	}
}
