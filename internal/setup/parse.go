package setup

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node"
)

// ParseNodes reads the value of `dsvctl init --nodes`: ID=HOST or ID=HOST:PORT, separated by
// commas. PORT is that of the API; the next two are for other nodes and for gossip.
func ParseNodes(s string) ([]Node, error) {
	return parseList("nodes", s, func(id dsv.NodeID, host string, port int) Node {
		return Node{ID: id, Host: host, Ports: Ports{API: port}}
	})
}

// ParseKeepers reads the value of `dsvctl init --keepers`: ID=HOST or ID=HOST:PORT, separated
// by commas.
func ParseKeepers(s string) ([]dsv.KeeperAddress, error) {
	return parseList("keepers", s, func(id dsv.NodeID, host string, port int) dsv.KeeperAddress {
		return dsv.KeeperAddress{Keeper: id, Addr: join(host, cmp.Or(port, defaultKeeperPort))}
	})
}

// ParseQuorum reads the value of `dsvctl init --quorum`: N,K,W. "" is the zero quorum, which
// Check replaces by the default or refuses.
func ParseQuorum(s string) (q node.QuorumConfig, err error) {
	if _, err := fmt.Sscanf(cmp.Or(s, "0,0,0"), "%d,%d,%d\n", &q.N, &q.K, &q.W); err != nil {
		return node.QuorumConfig{}, dsv.Invalid("--quorum", "must be N,K,W, like 5,3,4")
	}
	return q, nil
}

func parseList[T any](flag, s string, entry func(id dsv.NodeID, host string, port int) T) (out []T, err error) {
	f := &node.Faults{}
	for i, item := range strings.Split(s, ",") {
		id, host, ok := strings.Cut(strings.TrimSpace(item), "=")
		port := 0
		if h, p, err := net.SplitHostPort(host); err == nil {
			n, err := strconv.Atoi(p)
			ok = ok && err == nil && n > 0
			host, port = h, n
		}
		if !ok || id == "" || host == "" {
			f.Add(fmt.Sprintf("%s[%d]", flag, i), "%q must be ID=HOST or ID=HOST:PORT", item)
			continue
		}
		out = append(out, entry(dsv.NodeID(id), strings.Trim(host, "[]"), port))
	}
	return out, f.Err("--"+flag, "")
}
