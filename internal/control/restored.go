package control

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// WasRestored reports whether a node was a member when the cluster was restored from backups.
func WasRestored(tx store.Txn, node dsv.NodeID) (bool, error) {
	restored, err := restoredMembers(tx)
	return slices.Contains(restored, string(node)), err
}

// restoredMembers goes by the CONFIGs: only a restore begins a new log in which members have new keys.
func restoredMembers(tx store.Txn) (restored []string, _ error) {
	configs, err := readConfigs(tx, configsPrefix)
	if err != nil {
		return nil, err
	}
	var before *metapb.ConfigDocument
	for _, c := range configs {
		now := new(metapb.ConfigDocument)
		if err := proto.Unmarshal(c.GetDocument(), now); err != nil {
			return nil, errRow
		}
		for _, member := range before.GetMembers() {
			if now.Generation > before.Generation && !bytes.Equal(memberKey(before, member), memberKey(now, member)) {
				restored = append(restored, member)
			}
		}
		before = now
	}
	return restored, nil
}

func memberKey(doc *metapb.ConfigDocument, member string) []byte {
	if i := slices.Index(doc.Members, member); i >= 0 && i < len(doc.MemberKeys) {
		return doc.MemberKeys[i]
	}
	return nil
}
