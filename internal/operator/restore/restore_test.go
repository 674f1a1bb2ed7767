package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/operator/backupset"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/protect"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/rollout"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/recovery"
)

// box is a model of one machine.
type box struct {
	machine.Inspection
	disk      machine.Disk
	off       bool
	formatted int
	received  int
	begunWith string // the backup that its node found at its start
}

// site is a model of the machines a to d, whose nodes have their names, and of the cluster directory. The nodes a and b
// have backups. The brokers are on a, b and the machine k, which runs nothing else.
type site struct {
	// These are for the methods that a restore never calls.
	rollout.Machines
	rollout.Kafka

	t       *testing.T
	mu      sync.Mutex
	boxes   map[string]*box
	brokers []string
	stage   Stage
	states  func() map[dsv.NodeID]NodeState
	cutEnds time.Time // Until then, a power cut keeps the nodes without a backup sealed.
	kafkaUp time.Time // Until then, the brokers are starting.
	changed dsv.NodeID
	topics  error
	allowed bool
	held    bool
	steps   []string
	failAt  int // The step with this number takes effect, and fails.
	said    strings.Builder
}

func newSite(t *testing.T, disk machine.Disk) *site {
	s := &site{t: t, boxes: map[string]*box{}, brokers: []string{"a", "b", "k"}, held: true}
	for _, host := range []string{"a", "b", "c", "d", "k"} {
		s.boxes[host] = &box{disk: disk}
	}
	s.states = func() map[dsv.NodeID]NodeState {
		return map[dsv.NodeID]NodeState{"a": NodeLoaded, "b": NodeLoaded}
	}
	return s
}

func (s *site) restore() *Restore {
	say := func(format string, a ...any) { fmt.Fprintf(&s.said, format+"\n", a...) }
	r := &Restore{
		Hosts:     []Host{{"a", "a", true}, {"b", "b", true}, {"c", "c", true}, {"d", "d", true}},
		Quorum:    dsv.Quorum{N: 4, K: 2, W: 3},
		How:       rebuild.Options{Keep: []string{rebuild.KeepNone}},
		Files:     setup.Layout{Dir: "new"},
		Directory: s,
		Machines:  s,
		Rollout: rollout.Rollout{
			Stage: setup.Restoring, Machines: s, Kafka: s, Deliver: s.deliver, Timeout: time.Minute, Printf: say,
			AwaitHealthy: func(context.Context) error { return s.step("healthy") },
		},
		Confirm: func() error { return nil },
		Printf:  say,
	}
	for _, node := range []dsv.NodeID{"a", "b"} {
		r.Backups = append(r.Backups, backupset.Backup{SHA256: "sum of " + string(node), Header: recovery.Header{Node: node}})
	}
	for i, host := range s.brokers {
		r.Rollout.Brokers = append(r.Rollout.Brokers, rollout.Broker{ID: int32(i + 1), Host: host})
	}
	if len(s.brokers) > 0 {
		r.Hosts = append(r.Hosts, Host{Name: "k"})
	}
	return r
}

func (s *site) step(name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps = append(s.steps, name)
	if len(s.steps) == s.failAt {
		return errors.New("interrupted")
	}
	return nil
}

func (s *site) Inspect(_ context.Context, host string) (machine.Inspection, error) {
	if s.boxes[host].off {
		return machine.Inspection{}, errors.New("no route")
	}
	return s.boxes[host].Inspection, nil
}

func (s *site) BrokerDisk(_ context.Context, host string) (machine.Disk, error) {
	if s.boxes[host].off {
		return "", errors.New("no route")
	}
	return s.boxes[host].disk, nil
}

func (s *site) deliver(_ context.Context, hosts []string, start bool) error {
	for _, host := range hosts {
		b := s.boxes[host]
		b.Installed = bundle.Roles
		if start && b.disk == machine.DiskFormatted {
			b.disk = machine.DiskUsed
		}
		if err := s.step("deliver " + host); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) FormatBroker(_ context.Context, host, _ string) error {
	s.boxes[host].disk = machine.DiskFormatted
	s.boxes[host].formatted++
	return s.step("format " + host)
}

func (s *site) SendBackup(_ context.Context, host string, backup backupset.Backup) error {
	b := s.boxes[host]
	if b.Installed == nil || b.NodeStarted {
		s.t.Errorf("%s cannot take a backup after %q", host, s.steps)
	}
	b.Backup = backup.SHA256
	b.received++
	return s.step("send " + host)
}

func (s *site) StartNodes(_ context.Context, hosts []string) error {
	for _, host := range hosts {
		if b := s.boxes[host]; !b.NodeStarted {
			b.begunWith = b.Backup
			b.Inspection = machine.Inspection{Installed: b.Installed, NodeStarted: true, NodeHasData: true}
		}
		if err := s.step("start " + host); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) AllowNodes(context.Context) error {
	s.allowed = true
	return s.step("allow")
}

func (s *site) Rebuild(_ context.Context, how rebuild.Options) error {
	if how.Lists() {
		return nil
	}
	if time.Now().Before(s.kafkaUp) {
		return errors.New("no broker answers")
	}
	s.stage = LogBegun
	if err := s.step("begin the log"); err != nil {
		return err
	}
	s.stage = LogDone
	return s.step("end the log")
}

func (s *site) RefreshBundles() error {
	s.held = s.stage != LogDone
	return s.step("bundles")
}

func (s *site) NodeStates(context.Context) (map[dsv.NodeID]NodeState, error) {
	return s.states(), nil
}

func (s *site) SealedNodes(context.Context) ([]string, error) {
	if time.Now().Before(s.cutEnds) {
		return []string{"c", "d"}, nil
	}
	return nil, nil
}

func (s *site) CheckKafka(context.Context) error {
	if time.Now().Before(s.kafkaUp) {
		return dsv.E(dsv.KindUnavailable, dsv.CodeLogUnavailable, "no broker answers")
	}
	return s.topics
}

func (s *site) AwaitInSync(context.Context, ...int32) error {
	time.Sleep(time.Until(s.kafkaUp))
	return s.step("in sync")
}

func (s *site) AbandonedTopics(context.Context) ([]string, error) {
	if lists.Count(s.steps, func(step string) bool { return step == "begin the log" }) > 1 {
		return []string{"prod.log.1"}, nil
	}
	return nil, nil
}

func (s *site) ID() string                               { return "id" }
func (s *site) Stage() Stage                             { return s.stage }
func (s *site) BackupChanged(node dsv.NodeID) bool       { return node == s.changed }
func (s *site) NoteBackups() error                       { return s.step("note") }
func (s *site) KnownProtection() (protect.Status, error) { return protect.Status{}, nil }

// checkRestored fails unless each step was taken, and none that changes a disk was taken twice.
func (s *site) checkRestored(packaged bool) {
	s.t.Helper()
	for host, b := range s.boxes {
		want := box{}
		if host == "a" || host == "b" {
			want = box{received: 1, begunWith: "sum of " + host}
		}
		if packaged && slices.Contains(s.brokers, host) {
			want.formatted = 1
		}
		if b.formatted != want.formatted || b.received != want.received || b.begunWith != want.begunWith || b.NodeStarted != (host != "k") {
			s.t.Errorf("%s is %+v after %q", host, *b, s.steps)
		}
	}
	if s.held || s.allowed != packaged || s.steps[len(s.steps)-1] != "healthy" || !strings.Contains(s.said.String(), "Left to do") {
		s.t.Errorf("the restore has not ended after %q:\n%s", s.steps, &s.said)
	}
}

func TestEachStepCanBeInterruptedAndRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		disk     machine.Disk
		ownKafka bool
	}{
		"new machines":            {disk: machine.DiskNew},
		"cleared machines":        {disk: machine.DiskLost},
		"brokers without package": {disk: machine.DiskUnmanaged},
		"a Kafka of one's own":    {disk: machine.DiskUnmanaged, ownKafka: true},
	} {
		t.Run(name, func(t *testing.T) {
			for failAt, interrupted := 1, true; interrupted; failAt++ {
				s := newSite(t, c.disk)
				if c.ownKafka {
					s.brokers = nil
				}
				s.failAt = failAt
				err := s.restore().Run(t.Context())
				interrupted = len(s.steps) >= failAt
				if interrupted != (err != nil) {
					t.Fatalf("%v after %q, of which step %d was to fail", err, s.steps, failAt)
				}
				s.failAt = 0
				if err := s.restore().Run(t.Context()); err != nil {
					t.Fatalf("interrupted at step %d: %v after %q", failAt, err, s.steps)
				}
				s.checkRestored(c.disk != machine.DiskUnmanaged)
			}
		})
	}
}

func TestRefusalsComeBeforeAnyChange(t *testing.T) {
	started := machine.Inspection{Installed: bundle.Roles, NodeStarted: true, NodeHasData: true}
	for _, c := range []struct {
		says  string
		kind  dsv.Kind
		spoil func(*site, *Restore)
	}{
		{"d: no route", dsv.KindUnavailable, func(s *site, _ *Restore) { s.boxes["d"].off = true }},
		{"d: is not empty", dsv.KindConflict, func(s *site, _ *Restore) { s.boxes["d"].Obstacles = []string{"is not empty"} }},
		{"k: the broker's disk", dsv.KindConflict, func(s *site, _ *Restore) { s.boxes["k"].disk = machine.DiskUsed }},
		{"a: the broker's disk", dsv.KindConflict, func(s *site, _ *Restore) { s.boxes["a"].disk = machine.DiskFormatted }},
		{"a has another backup", dsv.KindConflict, func(s *site, _ *Restore) { s.boxes["a"].Backup = "other" }},
		{"c has another backup", dsv.KindConflict, func(s *site, _ *Restore) { s.boxes["c"].Backup = "other" }},
		{"would start without its backup", dsv.KindConflict, func(s *site, _ *Restore) { s.boxes["a"].NodeStarted = true }},
		{"c has started with other backups", dsv.KindConflict, func(s *site, _ *Restore) {
			s.boxes["c"].Inspection = started
			s.changed = "c"
		}},
		{"start over", dsv.KindConflict, func(s *site, _ *Restore) { s.stage = LogBegun }},
		{"start over", dsv.KindConflict, func(s *site, _ *Restore) { s.stage = LogDone }},
		{"--trust", dsv.KindInvalid, func(_ *site, r *Restore) { r.How.Trust = []string{"a", "x"} }},
		{"--trust", dsv.KindInvalid, func(_ *site, r *Restore) { r.How.Trust = []string{"a", "a"} }},
		{"--keep-token", dsv.KindInvalid, func(_ *site, r *Restore) { r.How.Keep = []string{"id", rebuild.KeepNone} }},
		{"not confirmed", dsv.KindInvalid, func(_ *site, r *Restore) {
			r.Confirm = func() error { return dsv.Invalid("", "not confirmed") }
		}},
		{"has topics", dsv.KindConflict, func(s *site, r *Restore) {
			r.Rollout.Brokers = nil
			s.topics = dsv.E(dsv.KindConflict, dsv.CodeExists, "has topics")
		}},
		{"k: no route", dsv.KindUnavailable, func(s *site, _ *Restore) { s.boxes["k"].off = true }},
		{"dsv-kafka is missing on b", dsv.KindConflict, func(s *site, _ *Restore) { s.boxes["b"].disk = machine.DiskUnmanaged }},
	} {
		s := newSite(t, machine.DiskNew)
		r := s.restore()
		c.spoil(s, r)
		err := r.Run(t.Context())
		changes := slices.DeleteFunc(s.steps, func(step string) bool { return step == "note" })
		if dsv.KindOf(err) != c.kind || !strings.Contains(fmt.Sprint(err), c.says) || len(changes) > 0 {
			t.Errorf("want %q, got %v after %q", c.says, err, s.steps)
		}
	}
}

func TestCustodiansMayTakeHours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, machine.DiskNew)
		began := time.Now()
		s.states = func() map[dsv.NodeID]NodeState {
			switch waited := time.Since(began); {
			case waited < 5*time.Second:
				if strings.Contains(s.said.String(), "dsvctl unseal") {
					t.Error("the custodians were called before b listened")
				}
				return nodeStates{"a": NodeSealed, "b": NodeSilent}
			case waited < time.Hour:
				return nodeStates{"a": NodeSealed, "b": NodeSealed}
			case waited < 2*time.Hour:
				return nodeStates{"a": NodeLoading, "b": NodeSealed}
			}
			return nodeStates{"a": NodeLoaded, "b": NodeLoaded}
		}
		if err := s.restore().Run(t.Context()); err != nil || time.Since(began) < 2*time.Hour {
			t.Fatalf("%v after %v", err, time.Since(began))
		}
		for text, want := range map[string]int{
			"dsvctl unseal KEY_FILE --cluster new/people/restored.yaml": 1,
			"still sealed: a, b\n":                     12,
			"still sealed: b; reading the backup: a\n": 12,
		} {
			if got := strings.Count(s.said.String(), text); got != want {
				t.Errorf("it says %q %d times, want %d", text, got, want)
			}
		}
	})
}

func TestNodesWithoutABackupAreUnsealedAfterAPowerCut(t *testing.T) {
	for sealedFor, calls := range map[time.Duration]int{5 * time.Second: 0, 7 * time.Minute: 2} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, machine.DiskNew)
			s.cutEnds = time.Now().Add(sealedFor)
			if err := s.restore().Run(t.Context()); err != nil || time.Now().Before(s.cutEnds) {
				t.Fatalf("%v, %v too early", err, time.Until(s.cutEnds))
			}
			if got := strings.Count(s.said.String(), "Still sealed: c, d. Enough key custodians"); got != calls {
				t.Errorf("it has called the custodians %d times, want %d:\n%s", got, calls, &s.said)
			}
		})
	}
}

func TestOneMoreRunEndsARestoreAfterAPowerCut(t *testing.T) {
	for _, disk := range []machine.Disk{machine.DiskNew, machine.DiskUnmanaged} {
		synctest.Test(t, func(t *testing.T) {
			whole := newSite(t, disk)
			_ = whole.restore().Run(t.Context())
			s := newSite(t, disk)
			s.failAt = slices.Index(whole.steps, "begin the log") + 1
			if s.restore().Run(t.Context()) == nil {
				t.Fatalf("the first run has taken %q", s.steps)
			}

			unsealed := time.Now().Add(time.Minute)
			s.kafkaUp = unsealed.Add(30 * time.Second)
			s.states = func() map[dsv.NodeID]NodeState {
				if time.Now().Before(unsealed) {
					return nodeStates{"a": NodeResealed, "b": NodeResealed}
				}
				return nodeStates{"a": NodeLoaded, "b": NodeLoaded}
			}
			err := s.restore().Run(t.Context())
			said := s.said.String()
			if err != nil || !strings.Contains(said, "their NEW key, from") || strings.Contains(said, "restored.yaml") ||
				!strings.Contains(said, "has left the topics prod.log.1") {
				t.Errorf("the second run gives %v:\n%s", err, said)
			}
		})
	}
}

func TestOnlyNewestGoesOnWithoutASilentNode(t *testing.T) {
	for _, c := range []struct {
		newest       bool
		second, last NodeState
		want         bool
	}{
		{false, NodeLoaded, NodeSilent, false},
		{true, NodeLoaded, NodeSilent, true},
		{true, NodeLoaded, NodeLoading, false},
		{true, NodeLoaded, NodeSealed, false},
		{true, NodeSilent, NodeSilent, false},
	} {
		r := Restore{Quorum: dsv.Quorum{K: 2}, How: rebuild.Options{Newest: c.newest}}
		if got := r.canRebuild(nodeStates{"a": NodeLoaded, "b": c.second, "c": c.last}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestListingTheTokensMakesNoLog(t *testing.T) {
	s := newSite(t, machine.DiskNew)
	r := s.restore()
	r.How.Keep = []string{rebuild.KeepList}
	if err := r.Run(t.Context()); err != nil || slices.Contains(s.steps, "healthy") || !strings.Contains(s.said.String(), "not rebuilt yet") {
		t.Errorf("%v after %q:\n%s", err, s.steps, &s.said)
	}
}

func TestAPracticeHandsOutNoKeys(t *testing.T) {
	s := newSite(t, machine.DiskNew)
	r := s.restore()
	r.Practice = true
	err := r.Run(t.Context())
	if said := s.said.String(); err != nil || strings.Contains(said, "NEW keys") || !strings.Contains(said, "give its keys to nobody") {
		t.Errorf("%v:\n%s", err, said)
	}
}
