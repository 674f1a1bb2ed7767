package node

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/recovery"
)

func TestAJobVerifiesAgainAfterAChangeOrSomeHours(t *testing.T) {
	var p backupPlace
	now := time.Now()
	p.note(now, recovery.Place{Stamp: "a", Verified: true})
	isVerified := func(after time.Duration, stamp string) bool {
		return p.note(now.Add(after), recovery.Place{Stamp: stamp}).Verified
	}
	if !isVerified(time.Hour, "a") || isVerified(time.Hour, "b") || isVerified(verifyInterval, "a") {
		t.Error("the job is spared a verification that it needs, or makes one that it does not need")
	}
}

func TestALeftoverIsAFindingUntilTheJobWithdrawsIt(t *testing.T) {
	var p backupPlace
	now := time.Now()
	p.note(now, recovery.Place{Ending: true, Leftover: recovery.OldVersions})
	p.note(now, recovery.Place{Stamp: "a"})
	if f := p.finding(now); f == nil || !strings.Contains(f.Error(), "NoncurrentVersionExpiration") {
		t.Errorf("the finding is %v", f)
	}
	if f := p.finding(now.Add(2 * day)); f != nil {
		t.Errorf("a job that is gone leaves %v", f)
	}
	p.note(now, recovery.Place{Ending: true, Leftover: recovery.AuditAges})
	if f := p.finding(now); f == nil || !strings.Contains(f.Error(), "lose older parts of the audit log") {
		t.Errorf("the finding is %v", f)
	}
	p.note(now, recovery.Place{Ending: true})
	if f := p.finding(now); f != nil {
		t.Errorf("the mended bucket leaves %v", f)
	}
}
