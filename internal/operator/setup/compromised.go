package setup

import (
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
)

// CompromiseMark is the file that marks a host as compromised.
func (l Layout) CompromiseMark(host string) string {
	return filepath.Join(l.Dir, "stolen", url.PathEscape(strings.ToLower(host)))
}

// CompromiseMarkOf returns the file that marks a machine as compromised, or "" if there is none.
func (d *Directory) CompromiseMarkOf(m Machine) string {
	if path := d.Layout().CompromiseMark(m.Host); Exists(path) {
		return path
	}
	return ""
}

// UncompromisedMembers returns the members whose machines are not marked as compromised.
func (d *Directory) UncompromisedMembers() []config.Member {
	return slices.DeleteFunc(d.OperatorConfig().Members, func(m config.Member) bool {
		host, _, _ := net.SplitHostPort(m.API) // The topology has made that address.
		return Exists(d.Layout().CompromiseMark(host))
	})
}

// MarkCompromised marks the host of a node as compromised.
func (d *Directory) MarkCompromised(n Node) error {
	text := fmt.Appendf(nil, "Node %s was stolen here. Delete this file once a machine that you trust has this address.\n", n.ID)
	return d.write(d.Layout().CompromiseMark(n.Host), text, 0o600)
}

// Endpoints returns the address of each member's API, except on machines that are marked as compromised.
func (d *Directory) Endpoints() []string {
	return lists.Map(d.UncompromisedMembers(), func(m config.Member) string { return "https://" + m.API })
}
