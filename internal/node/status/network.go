package status

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// fault is a machine or a link at fault, with the gaps that it accounts for.
type fault struct {
	finding *health.Finding
	gaps    []gap
	machine string // It is set if all processes of one machine are affected.
}

// faults returns the fewest machines and links that account for what the nodes do not reach. It leaves out a single
// process that is down, which has a finding of its own.
func (s survey) faults() []fault {
	if s.isIsolated() {
		own := s.self.machine()
		f := health.MachineCutOff.Newf("%s, the machine of this node, reaches no other machine", own).About(own, "").
			WithNext("Check the network of this machine, and ask another node with --addr. If the other machines are off, start them.").
			Explaining(health.BrokerDown, health.BrokersOutOfSync)
		return []fault{{f, s.gapsTo(s.processes...), own}}
	}
	faults := s.deadMachines()
	gaps := s.partialGaps()
	links := brokenLinks(gaps)
	if machine, others := commonEnd(links); machine != "" {
		f := health.MachineCutOff.Newf("%s (%s) has no connection to %s, which the other machines reach",
			machine, joinNames(s.on(machine)), strings.Join(others, ", "))
		var own []gap
		own, gaps = split(gaps, func(g gap) bool { return linkOf(g).touches(machine) })
		faults = append(faults, fault{f.About(machine, ""), own, machine})
		links = brokenLinks(gaps)
	}
	for _, l := range links {
		f := health.LinkDown.Newf("%s and %s have no connection to each other, and the other machines reach both", l[0], l[1])
		var own []gap
		own, gaps = split(gaps, func(g gap) bool { return linkOf(g) == l })
		faults = append(faults, fault{finding: f.About(l[0]+", "+l[1], ""), gaps: own})
	}
	return append(faults, s.closedPorts(gaps)...)
}

// deadMachines returns the machines with several processes, all of which are down.
func (s survey) deadMachines() (faults []fault) {
	for _, machine := range distinct(lists.Map(s.processes, process.machine)) {
		there := s.on(machine)
		if len(there) > 1 && lists.Count(there, s.isDown) == len(there) {
			f := health.MachineDown.Newf("the machine %s does not answer (%s)", machine, joinNames(there))
			faults = append(faults, fault{f.About(machine, "the machines %s do not answer"), s.gapsTo(there...), machine})
		}
	}
	return faults
}

// closedPorts returns the findings for gaps between machines whose nodes do reach each other. Each is about the nodes
// that report it, since nobody else can confirm it.
func (s survey) closedPorts(gaps []gap) (faults []fault) {
	byReporters := map[string][]gap{}
	for _, to := range s.processes {
		own, _ := split(gaps, func(g gap) bool { return g.to == to })
		if own != nil {
			reporters := reportersOf(own)
			byReporters[reporters] = append(byReporters[reporters], own...)
		}
	}
	for _, reporters := range slices.Sorted(maps.Keys(byReporters)) {
		own := byReporters[reporters]
		targets := distinct(lists.Map(own, func(g gap) string { return g.to.String() }))
		f := health.LinkDown.Newf("according to %s, there is no connection from there to %s, which the other nodes reach",
			reporters, strings.Join(targets, ", "))
		faults = append(faults, fault{finding: f.About(reporters, ""), gaps: own})
	}
	return faults
}

// link is a pair of machines, in the order of their names.
type link [2]string

func linkOf(g gap) link {
	from, to := g.from.machine(), g.to.machine()
	return link{min(from, to), max(from, to)}
}

func (l link) touches(machine string) bool { return slices.Contains(l[:], machine) }

// brokenLinks returns the links over which nodes do not reach each other, sorted.
func brokenLinks(gaps []gap) []link {
	links := lists.FilterMap(gaps, func(g gap) (link, bool) {
		return linkOf(g), g.to.role == roleNode && g.from.machine() != g.to.machine()
	})
	slices.SortFunc(links, func(a, b link) int { return cmp.Or(cmp.Compare(a[0], b[0]), cmp.Compare(a[1], b[1])) })
	return slices.Compact(links)
}

// commonEnd returns the machine that has several broken links, and more than any other, with the machines at their far
// ends. It returns "" if there is none. A node reports only its own links, so it cannot make another that machine alone.
func commonEnd(links []link) (machine string, others []string) {
	farEnds := map[string][]string{}
	for _, l := range links {
		farEnds[l[0]] = append(farEnds[l[0]], l[1])
		farEnds[l[1]] = append(farEnds[l[1]], l[0])
	}
	most := 1
	for end, far := range farEnds {
		switch {
		case len(far) > most:
			machine, others, most = end, far, len(far)
		case len(far) == most:
			machine, others = "", nil
		}
	}
	return machine, others
}

func split(gaps []gap, matches func(gap) bool) (matching, rest []gap) {
	for _, g := range gaps {
		if matches(g) {
			matching = append(matching, g)
		} else {
			rest = append(rest, g)
		}
	}
	return matching, rest
}

// reportersOf lists the nodes that have the gaps.
func reportersOf(gaps []gap) string {
	return strings.Join(distinct(lists.Map(gaps, func(g gap) string { return g.from.id })), ", ")
}

func joinNames(processes []process) string {
	return strings.Join(lists.Map(processes, process.name), ", ")
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }
