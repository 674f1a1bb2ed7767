package rollout

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// site is a model of the machines a, b and c, and of their Kafka.
type site struct {
	hosts     []string
	disks     map[string]machine.Disk
	stage     setup.Stage
	lagging   bool
	nodesRun  bool
	formatted string
	steps     []string
	failAt    int // The step with this number takes effect, and fails.
}

// newSite takes the state of each disk, or "off" for a machine that does not answer.
func newSite(stage setup.Stage, states string) *site {
	s := &site{stage: stage, disks: map[string]machine.Disk{}}
	for i, state := range strings.Fields(states) {
		s.hosts = append(s.hosts, "abc"[i:i+1])
		s.disks[s.hosts[i]] = machine.Disk(state)
	}
	return s
}

func (s *site) rollout() *Rollout {
	r := &Rollout{Stage: s.stage, Machines: s, Kafka: s, Deliver: s.deliver, Timeout: DefaultTimeout, Printf: func(string, ...any) {}}
	r.Shown = func(context.Context, string) ([]*x509.Certificate, error) { return nil, errors.New("no route") }
	r.Lock = func(context.Context) (func(), error) { return func() {}, nil }
	r.AwaitHealthy = func(context.Context) error { return s.step("healthy") }
	for i, host := range s.hosts {
		r.Brokers = append(r.Brokers, Broker{ID: int32(i + 1), Host: host})
	}
	return r
}

func (s *site) step(name string) error {
	s.steps = append(s.steps, name)
	if len(s.steps) == s.failAt {
		return errors.New("interrupted")
	}
	return nil
}

func (s *site) deliver(_ context.Context, hosts []string, start bool) error {
	for _, host := range hosts {
		if start && s.disks[host] == machine.DiskFormatted {
			s.disks[host] = machine.DiskUsed
		}
		if err := s.step("deliver " + host); err != nil {
			return err
		}
	}
	s.nodesRun = s.nodesRun || start && s.stage == setup.InService
	return nil
}

func (s *site) BrokerDisk(_ context.Context, host string) (machine.Disk, error) {
	if s.disks[host] == "off" {
		return "", errors.New("no route")
	}
	return s.disks[host], nil
}

func (s *site) FormatBroker(_ context.Context, host, _ string) error {
	s.disks[host] = machine.DiskFormatted
	s.formatted += host
	return s.step("format " + host)
}

func (s *site) Restart(_ context.Context, host string, _ bundle.Role) error {
	return s.step("restart " + host)
}

func (s *site) Survey(context.Context, string) (machine.State, error) {
	return machine.State{}, errors.New("no route")
}

func (s *site) ID() string                       { return "id" }
func (s *site) AllowNodes(context.Context) error { return s.step("allow") }

func (s *site) CorrectTopics(context.Context) error {
	if s.lagging {
		return dsv.E(dsv.KindUnavailable, dsv.CodeLogUnavailable, "no answer")
	}
	return s.step("correct")
}

func (s *site) AwaitInSync(_ context.Context, absent ...int32) error {
	for i, host := range s.hosts {
		if s.lagging || (s.disks[host] == machine.DiskUsed) == slices.Contains(absent, int32(i+1)) {
			return errors.New("a broker lags")
		}
	}
	return s.step("in sync")
}

func (s *site) CreateLog(context.Context) error {
	s.stage = setup.PartialLog
	if err := s.step("topics"); err != nil {
		return err
	}
	s.stage = setup.InService
	return s.step("tokens")
}

// install is what dsvctl does without hosts. The machine c runs only a broker.
func (s *site) install(ctx context.Context) error {
	hosts := []string{"a", "b", "d"}
	if handled, err := s.rollout().Create(ctx, hosts); handled {
		return err
	}
	return s.deliver(ctx, hosts, true)
}

func TestCreateCanBeInterruptedAtEachStep(t *testing.T) {
	whole := newSite(setup.NoLog, "new new new")
	if err := whole.install(t.Context()); err != nil || !whole.nodesRun {
		t.Fatalf("%v after %q", err, whole.steps)
	}
	for i := range whole.steps {
		s := newSite(setup.NoLog, "new new new")
		s.failAt = i + 1
		if s.install(t.Context()) == nil {
			t.Errorf("the failure of step %d was hidden", s.failAt)
		}
		if err := s.install(t.Context()); err != nil || s.formatted != "abc" || !s.nodesRun {
			t.Errorf("interrupted at step %d: %v after %q", s.failAt, err, s.steps)
		}
	}
}

func TestOnlyANewKafkaIsFormattedUnasked(t *testing.T) {
	states := []string{"new", "formatted", "used", "lost", "unmanaged", "off"}
	for _, stage := range []setup.Stage{setup.NoLog, setup.Restoring, setup.PartialLog, setup.InService} {
		for i := range 6 * 6 * 6 {
			a, b, c := i%6, i/6%6, i/36
			disks := states[a] + " " + states[b] + " " + states[c]
			want := 0
			if max(a, b, c) < 2 && stage == setup.NoLog {
				want = strings.Count(disks, "new")
			}
			if max(a, b, c) < 4 && !strings.Contains(disks, "used") && stage == setup.Restoring {
				want = strings.Count(disks, "new") + strings.Count(disks, "lost")
			}
			s := newSite(stage, disks)
			err := s.install(t.Context())
			if len(s.formatted) != want || err != nil && len(s.steps) > 0 {
				t.Errorf("stage %d, %s: %v after %q", stage, disks, err, s.steps)
			}
			if stage == setup.Restoring && s.stage != stage {
				t.Errorf("%s: a restore has got an empty log", disks)
			}
		}
	}
}

func TestFormat(t *testing.T) {
	for _, c := range []struct {
		disks, named, formatted, refusal string
		lagging                          bool
	}{
		{disks: "used lost used", named: "b", formatted: "b"},
		{disks: "used new used", named: "a b c", formatted: "b"},
		{disks: "used formatted used", named: "b"},
		{disks: "lost formatted new", named: "a b c", formatted: "ac"},
		{disks: "lost", named: "a", formatted: "a"},
		{disks: "used lost used", named: "b", lagging: true, refusal: "could make Kafka lose records"},
		{disks: "used lost off", named: "b", refusal: "could make Kafka lose records"},
		{disks: "used lost used", named: "a", refusal: "empty on b"},
		{disks: "used lost lost", named: "b c", refusal: "could outvote"},
		{disks: "off lost lost", named: "b c", refusal: "could outvote"},
		{disks: "used formatted lost", named: "c", refusal: "could outvote"},
		{disks: "used formatted formatted", named: "b c", refusal: "could outvote"},
		{disks: "lost lost lost", named: "a b", refusal: "empty on a b c"},
		{disks: "new new", named: "a b", refusal: "two brokers"},
		{disks: "used off used", named: "b", refusal: "no route"},
		{disks: "used unmanaged used", named: "b", refusal: "dsv-kafka is missing on b"},
		{disks: "used lost used", named: "d", refusal: "has no broker"},
	} {
		s := newSite(setup.InService, c.disks)
		s.lagging = c.lagging
		err := s.rollout().Format(t.Context(), strings.Fields(c.named))
		ok := err == nil && s.formatted == c.formatted
		if c.refusal != "" {
			ok = strings.Contains(fmt.Sprint(err), c.refusal) && len(s.steps) == 0
		}
		if !ok {
			t.Errorf("%+v: %v after %q", c, err, s.steps)
		}
	}
}

func TestRestartWaitsBeforeEachBroker(t *testing.T) {
	want := []string{"deliver a", "deliver c", "in sync", "restart a", "in sync", "restart c", "in sync"}
	for i := range len(want) + 1 {
		s := newSite(setup.InService, "used used used")
		s.failAt = i + 1
		err := s.rollout().Restart(t.Context(), []string{"a", "c"})
		if !slices.Equal(s.steps, want[:min(s.failAt, len(want))]) || (err == nil) != (i == len(want)) {
			t.Errorf("with a failure of step %d: %v after %q", s.failAt, err, s.steps)
		}
	}
}

func TestCompromisedBrokerGetsNothing(t *testing.T) {
	s := newSite(setup.InService, "used used used")
	r := s.rollout()
	r.Brokers[1].Compromised = true
	if err := r.Restart(t.Context(), s.hosts); err == nil || len(s.steps) > 0 {
		t.Errorf("%v after %q", err, s.steps)
	}
}

func TestRepair(t *testing.T) {
	for _, c := range []struct {
		stage       setup.Stage
		disks, want string
	}{
		{setup.InService, "used used used", "allow correct"},
		{setup.InService, "used used off", "allow correct"},
		{setup.InService, "unmanaged unmanaged unmanaged", ""},
		{setup.Restoring, "used used used", ""},
	} {
		s := newSite(c.stage, c.disks)
		if err := s.rollout().Repair(t.Context()); err != nil || strings.Join(s.steps, " ") != c.want {
			t.Errorf("%+v: %v after %q", c, err, s.steps)
		}
	}
	s := newSite(setup.InService, "used used used")
	s.failAt = 2
	if s.rollout().Repair(t.Context()) == nil {
		t.Error("a failed repair was hidden")
	}
}

func TestRepairSaysThatKafkaDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(setup.InService, "used used used")
		s.lagging = true
		if err := s.rollout().Repair(t.Context()); err == nil || !strings.Contains(err.Error(), "were not checked") {
			t.Errorf("got %v", err)
		}
	})
}
