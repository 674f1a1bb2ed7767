package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// installation has the processes of the default installation: five nodes, of which three have a keeper and a broker.
func installation() (all []process) {
	for i := 1; i <= 5; i++ {
		host := fmt.Sprint("vault", i)
		all = append(all, process{roleNode, fmt.Sprint("n", i), host})
		if i <= 3 {
			all = append(all, process{roleKeeper, fmt.Sprint("k", i), host}, process{roleBroker, fmt.Sprint(i), host})
		}
	}
	return all
}

func isNode(p process) bool { return p.role == roleNode }

func nodes() []process {
	return slices.DeleteFunc(installation(), func(p process) bool { return !isNode(p) })
}

// surveyAt returns what one node learns while some connections are blocked.
func surveyAt(self process, blocked func(gap) bool) survey {
	s := survey{self: self, processes: installation(), views: map[process]*wire.View{}}
	for _, from := range nodes() {
		if from != self && blocked(gap{self, from}) {
			continue
		}
		view := &wire.View{}
		for _, to := range s.processes {
			switch {
			case to == from:
			case blocked(gap{from, to}):
				view.Missed = append(view.Missed, to.name())
			default:
				view.Reached = append(view.Reached, to.name())
			}
		}
		s.views[from] = view
	}
	return s
}

func verdicts(s survey) string {
	all := lists.Map(s.faults(), func(f fault) string { return f.finding.Kind.ID() + ": " + f.finding.Cause.Error() })
	for _, p := range s.processes {
		if s.isDown(p) {
			all = append(all, "down: "+p.name())
		}
	}
	return strings.Join(all, "; ")
}

func cut(links ...link) func(gap) bool {
	return func(g gap) bool { return slices.Contains(links, linkOf(g)) }
}

func vault1IsDead(g gap) bool { return g.to.host == "vault1" }

func TestEveryNodeNamesTheSameFault(t *testing.T) {
	for name, c := range map[string]struct {
		blocked func(gap) bool
		skip    string
		want    string
	}{
		"nothing": {cut(), "", ""},
		"a dead machine": {vault1IsDead, "n1", "machine-down: the machine vault1 does not answer " +
			"(node n1, keeper k1, broker 1); down: node n1; down: keeper k1; down: broker 1"},
		"a dead node": {func(g gap) bool { return g.to.id == "n1" }, "n1", "down: node n1"},
		"a port that only its own machine reaches": {
			func(g gap) bool { return g.to.id == "1" && g.from.id != "n1" }, "", "down: broker 1"},
		"a machine that cannot hear two": {cut(link{"vault1", "vault4"}, link{"vault1", "vault5"}), "",
			"machine-cut-off: vault1 (node n1, keeper k1, broker 1) has no connection to vault4, vault5, " +
				"which the other machines reach"},
		"one link": {cut(link{"vault2", "vault4"}), "",
			"link-down: vault2 and vault4 have no connection to each other, and the other machines reach both"},
		"a port that is closed to two": {func(g gap) bool { return g.to.id == "1" && g.from.id >= "n4" }, "",
			"link-down: according to n4, n5, there is no connection from there to broker 1 on vault1, " +
				"which the other nodes reach"},
	} {
		for _, self := range nodes() {
			if got := verdicts(surveyAt(self, c.blocked)); got != c.want && self.id != c.skip {
				t.Errorf("%s, at %s:\ngot  %s\nwant %s", name, self.id, got, c.want)
			}
		}
	}
}

func TestAnIsolatedNodeSuspectsItsOwnMachine(t *testing.T) {
	faults := surveyAt(nodes()[1], func(g gap) bool { return g.from.host != g.to.host }).faults()
	if len(faults) != 1 || faults[0].machine != "vault2" {
		t.Errorf("got %+v", faults)
	}
}

func TestNodesWithoutViewsLeaveTheOwnOne(t *testing.T) {
	s := surveyAt(nodes()[1], vault1IsDead)
	want := verdicts(s)
	s.views = map[process]*wire.View{s.self: s.views[s.self]}
	if got := verdicts(s); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// n5 sends every view that it could. It can neither blame a sound machine, nor clear the one at fault.
func TestOneLiarCannotMoveTheBlame(t *testing.T) {
	liar, all := nodes()[4], installation()
	for name, c := range map[string]struct {
		blocked func(gap) bool
		blamed  []string
	}{
		"all is sound":   {cut(), nil},
		"a dead machine": {vault1IsDead, []string{"vault1"}},
		"a broken link":  {cut(link{"vault1", "vault4"}), nil},
	} {
		s := surveyAt(nodes()[1], c.blocked)
		for lies := range 1 << len(all) {
			view := &wire.View{}
			for i, p := range all {
				if lies>>i&1 == 1 {
					view.Missed = append(view.Missed, p.name())
				} else {
					view.Reached = append(view.Reached, p.name())
				}
			}
			s.views[liar] = view
			blamed := lists.FilterMap(s.faults(), func(f fault) (string, bool) { return f.machine, f.machine != "" })
			misjudged := slices.ContainsFunc(all, func(p process) bool { return s.isDown(p) != slices.Contains(c.blamed, p.host) })
			if !slices.Equal(blamed, c.blamed) || misjudged {
				t.Fatalf("%s, and n5 says that it misses %v: %s", name, view.Missed, verdicts(s))
			}
		}
	}
}

func TestSpareMachines(t *testing.T) {
	for _, c := range []struct {
		hosts        string
		needed, want int
	}{
		{"a b c d e", 3, 2},
		{"a a b b c", 3, 1},
		{"a a b b c", 4, 0},
		{"a b", 2, 0},
		{"a", 3, -2},
	} {
		processes := lists.Map(strings.Fields(c.hosts), func(host string) process { return process{host: host} })
		if got := spareMachines(processes, c.needed); got != c.want {
			t.Errorf("%d of %q are needed: got %d, want %d", c.needed, c.hosts, got, c.want)
		}
	}
}
