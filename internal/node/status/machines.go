package status

import (
	"fmt"
	"maps"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// addSurvey finds out which machine runs each process, and collects the views of the members.
func (r *report) addSurvey() {
	first := hostOf(r.st.Members[0].Addr)
	r.oneHost = !slices.ContainsFunc(r.st.Members, func(m dsv.MemberStatus) bool { return hostOf(m.Addr) != first })
	r.contacts = r.Log.Contacts()

	s := survey{self: r.nodeOf(r.st.Members[0]), views: map[process]*wire.View{}}
	s.processes = slices.Concat(
		lists.Map(r.st.Members, r.nodeOf), lists.Map(r.st.Keepers, r.keeperOf), lists.Map(r.contacts, r.brokerOf))
	s.views[s.self] = r.viewOf(r.st.Members[1:], r.st.Keepers)
	for _, m := range r.st.Members[1:] {
		if view := r.memberInfos[m.Node].GetView(); view != nil {
			s.views[r.nodeOf(m)] = view
		}
	}
	r.survey = s
}

// newProcess tells machines apart by their host names. A cluster whose nodes all share one host is a trial, in which
// each process stands for a machine.
func (r *report) newProcess(role role, id any, host string) process {
	if r.oneHost {
		host = ""
	}
	return process{role: role, id: fmt.Sprint(id), host: host}
}

func (r *report) nodeOf(m dsv.MemberStatus) process {
	return r.newProcess(roleNode, m.Node, hostOf(m.Addr))
}

func (r *report) keeperOf(k dsv.KeeperStatus) process {
	return r.newProcess(roleKeeper, k.Keeper, hostOf(k.Addr))
}

func (r *report) brokerOf(b commitlog.BrokerContact) process {
	return r.newProcess(roleBroker, b.ID, hostOf(b.Addr))
}

// isCutOff reports whether a process runs on the machine that some others do not reach.
func (r *report) isCutOff(p process) bool { return p.machine() == r.cutOffMachine }

// spareMachines returns how many machines may fail, in the worst order, while the needed number of processes is left.
// If processes are lacking already, it returns how many as a negative number.
func spareMachines(processes []process, needed int) int {
	left := len(processes)
	if left < needed {
		return left - needed
	}
	perMachine := map[string]int{}
	for _, p := range processes {
		perMachine[p.machine()]++
	}
	spare := 0
	for _, count := range slices.Backward(slices.Sorted(maps.Values(perMachine))) {
		left -= count
		if left < needed {
			break
		}
		spare++
	}
	return spare
}
