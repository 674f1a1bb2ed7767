package setup

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

// ParseNodes reads the value of `dsvctl init --nodes`: ID=HOST or ID=HOST:PORT, separated by commas. PORT is that
// of the API; the next two ports are for other nodes and for gossip.
func ParseNodes(s string) ([]Node, error) {
	items, err := parseItems("nodes", s)
	return lists.Map(items, func(n flagItem) Node {
		return Node{ID: n.id, Host: n.host, Ports: Ports{API: n.port}}
	}), err
}

// ParseKeepers reads the value of `dsvctl init --keepers`: ID=HOST or ID=HOST:PORT, separated by commas.
func ParseKeepers(s string) ([]dsv.KeeperAddress, error) {
	items, err := parseItems("keepers", s)
	return lists.Map(items, func(k flagItem) dsv.KeeperAddress {
		return dsv.KeeperAddress{Keeper: k.id, Addr: join(k.host, cmp.Or(k.port, defaultKeeperPort))}
	}), err
}

// ParseZones reads the values of `dsvctl init --zone`, each NAME=ID,ID,…
func ParseZones(values []string) (placement.Zones, error) {
	zones := placement.Zones{}
	for _, value := range values {
		name, ids, _ := strings.Cut(value, "=")
		if ids == "" || strings.Contains(ids, "=") {
			return nil, dsv.Invalid("--zone", "must be NAME=ID,…, like a=n1,n2,k1: give the flag once for each zone")
		}
		name = strings.TrimSpace(name)
		for id := range strings.SplitSeq(ids, ",") {
			zones[name] = append(zones[name], dsv.NodeID(strings.TrimSpace(id)))
		}
	}
	return zones, nil
}

// ParseQuorum reads the value of `dsvctl init --quorum`: N,K,W. An empty value gives the zero quorum, which
// Topology.Check replaces by the default or refuses.
func ParseQuorum(s string) (dsv.Quorum, error) {
	var q dsv.Quorum
	if s == "" {
		return q, nil
	}
	errForm := dsv.Invalid("--quorum", "must be N,K,W, like 5,3,4")
	parts := strings.Split(s, ",")
	if len(parts) != 3 {
		return dsv.Quorum{}, errForm
	}
	for i, into := range []*int{&q.N, &q.K, &q.W} {
		n, err := parse.Int(parts[i], math.MinInt, math.MaxInt)
		if err != nil {
			return dsv.Quorum{}, errForm
		}
		*into = int(n)
	}
	return q, nil
}

// flagItem is one ID=HOST[:PORT] of a flag. Without a port, port is 0.
type flagItem struct {
	id   dsv.NodeID
	host string
	port int
}

// parseItems returns the well-formed items of a flag's value, and an error that lists the others.
func parseItems(flag, value string) ([]flagItem, error) {
	f := &config.Faults{}
	var items []flagItem
	for i, text := range strings.Split(value, ",") {
		item, ok := parseItem(text)
		if !ok {
			f.Add(fmt.Sprintf("%s[%d]", flag, i), "%q must be ID=HOST or ID=HOST:PORT", text)
			continue
		}
		items = append(items, item)
	}
	return items, f.Err("--"+flag, "")
}

func parseItem(text string) (flagItem, bool) {
	id, address, _ := strings.Cut(strings.TrimSpace(text), "=")
	host, portText, err := net.SplitHostPort(address)
	if err != nil {
		return flagItem{id: dsv.NodeID(id), host: strings.Trim(address, "[]")}, id != "" && address != ""
	}
	port, err := parse.Int(portText, 1, math.MaxInt)
	return flagItem{id: dsv.NodeID(id), host: host, port: int(port)}, id != "" && host != "" && err == nil
}

// SetBackups gives nodes their places from the values of --backups: each is ID=PLACE.
func SetBackups(nodes []Node, items []string) error {
	named := map[string]bool{}
	for _, item := range items {
		id, place, _ := strings.Cut(strings.TrimSpace(item), "=")
		i := slices.IndexFunc(nodes, func(n Node) bool { return string(n.ID) == id })
		switch {
		case place == "":
			return dsv.Invalid("--backups", fmt.Sprintf("must be ID=PLACE,…, like n1=/mnt/site-a,n2=s3://site-b/dsv, and not %q", item))
		case i < 0:
			return dsv.Invalid("--backups", fmt.Sprintf("names %q, which is none of the nodes", id))
		case named[id]:
			return dsv.Invalid("--backups", "names "+id+" twice")
		}
		named[id] = true
		nodes[i].Backups = place
	}
	return nil
}
