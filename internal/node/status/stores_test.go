package status

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/placement"
)

func TestStoreWarnings(t *testing.T) {
	for _, c := range []struct {
		k, w   int
		stores string
		want   string
	}{
		{3, 4, "badger badger sqlite sqlite sqlite", ""},
		{3, 5, "etcd:a etcd:a etcd:b mysql:a badger", ""},
		{3, 4, "etcd:a etcd:b etcd:c mysql:a badger", ""},
		{3, 3, "etcd:a etcd:b etcd:c mysql:a badger", ""},
		{3, 4, "badger badger postgres:a postgres:a badger", "can destroy acknowledged writes. Failing over to a lagging replica"},
		{2, 5, "etcd:a etcd:a badger badger badger", "enough to read secrets"},
		{3, 4, "etcd:a badger etcd:a etcd:b etcd:a", "n1, n3, n5 share"},
		{3, 4, "etcd:a badger etcd:a etcd:b etcd:a", "destroy secrets of any age"},
		{4, 5, "mysql:a mysql:a badger badger badger", "n1, n2 share"},
		{3, 4, "badger memory badger badger badger", "all shards of n2,"},
	} {
		st := dsv.Status{}
		st.N, st.K, st.W = 5, c.k, c.w
		l := placement.Layout{Quorum: st.Quorum, Databases: map[string][]dsv.NodeID{}}
		for i, store := range strings.Fields(c.stores) {
			name, server, _ := strings.Cut(store, ":")
			st.Members = append(st.Members, dsv.MemberStatus{Node: dsv.NodeID(fmt.Sprint("n", i+1)), Store: name, StoreServer: server})
			l.Nodes = append(l.Nodes, st.Members[i].Node)
			if server != "" {
				l.Databases[store] = append(l.Databases[store], l.Nodes[i])
			}
		}
		l.Holders = [][]dsv.NodeID{l.Nodes}
		var r report
		r.add(append(layoutWarnings(l), memoryWarning(st.Members))...)
		got := strings.Join(health.Messages(r.warnings), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("k = %d, w = %d, %s: %q, want %q", c.k, c.w, c.stores, got, c.want)
		}
	}
}
