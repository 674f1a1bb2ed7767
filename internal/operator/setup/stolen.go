package setup

import (
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/config"
)

// theftMark is the file that marks a host as stolen.
func (l Layout) theftMark(host string) string {
	return filepath.Join(l.Dir, "stolen", url.PathEscape(strings.ToLower(host)))
}

// markTheft remembers the host of a stolen node, unless its successor takes that address. The topology may go on
// naming the host for a keeper or a broker, whose next keys the thief must not get.
func (r *Runner) markTheft(ch MemberChange) error {
	if !ch.Stolen || ch.Dry {
		return nil
	}
	for _, n := range r.t.Nodes {
		if n.ID == ch.Old && !strings.EqualFold(n.Host, ch.New.Host) {
			text := fmt.Appendf(nil, "Node %s was stolen here. Delete this file once a machine that you trust has this address.\n", n.ID)
			return r.write(r.lay.theftMark(n.Host), text, 0o600)
		}
	}
	return nil
}

// warnOfUnmarkedHost follows a new member key, which locks a thief out only as long as it stays away from his machine.
func (r *Runner) warnOfUnmarkedHost(node dsv.NodeID) {
	for _, n := range r.t.Nodes {
		if mark := r.lay.theftMark(n.Host); n.ID == node && !exists(mark) {
			r.say("IF ITS MACHINE WAS STOLEN: create the file %s now, or dsvctl install and dsvctl certs push send new keys there.", mark)
		}
	}
}

// TheftMark returns the file that marks a machine as stolen, or "" if there is none.
func (r *Runner) TheftMark(m Machine) string {
	if path := r.lay.theftMark(m.Host); exists(path) {
		return path
	}
	return ""
}

// unstolenMembers returns the members whose machines are not marked as stolen.
func (r *Runner) unstolenMembers() []config.Member {
	return slices.DeleteFunc(r.OperatorConfig().Members, func(m config.Member) bool {
		host, _, _ := net.SplitHostPort(m.API) // The topology has made that address.
		return exists(r.lay.theftMark(host))
	})
}
