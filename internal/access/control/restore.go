package control

import (
	"bytes"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// restorePrefix begins the salt of the first CONFIG after a restore. The mark is in the salt, because a restore keeps
// the level of its backups, and every level accepts any salt.
const restorePrefix = "restore "

// RestoreSalt returns the salt of the first CONFIG after a restore. No other restore may have the same id.
// The salt is text, because end-to-end clients get it in a JSON string.
func RestoreSalt(id []byte) []byte { return hex.AppendEncode([]byte(restorePrefix), id) }

// FollowsRestore reports whether a CONFIG is the first after a restore by this or the last release.
func FollowsRestore(doc *metapb.ConfigDocument) bool {
	return bytes.HasPrefix(doc.GetSalt(), []byte(restorePrefix))
}

// restore is a restore from backups, as the CONFIGs show it.
type restore struct {
	id      string   // empty if an earlier release has made it
	members []string // at that time
}

// readRestores returns all restores, the oldest first. Only a restore begins a rebuilt log in which members have new
// keys.
func readRestores(tx store.Txn) (restores []restore, _ error) {
	configs, err := readConfigs(tx, configsPrefix)
	if err != nil {
		return nil, err
	}
	var before *metapb.ConfigDocument
	for _, c := range configs {
		current := new(metapb.ConfigDocument)
		if err := proto.Unmarshal(c.GetDocument(), current); err != nil {
			return nil, errRow
		}
		var r restore
		if id, marked := bytes.CutPrefix(current.GetSalt(), []byte(restorePrefix)); marked {
			r.id = string(id)
		}
		for _, member := range before.GetMembers() {
			if current.Generation > before.Generation && !bytes.Equal(memberKey(before, member), memberKey(current, member)) {
				r.members = append(r.members, member)
			}
		}
		if r.id != "" || r.members != nil {
			restores = append(restores, r)
		}
		before = current
	}
	return restores, nil
}

// LastRestore returns the id of the newest restore that has one, or "" if there is none.
func LastRestore(tx store.Txn) (string, error) {
	restores, err := readRestores(tx)
	for _, r := range slices.Backward(restores) {
		if r.id != "" {
			return r.id, nil
		}
	}
	return "", err
}

// WasRestored reports whether a node was a member when the cluster was restored from backups.
func WasRestored(tx store.Txn, node string) (bool, error) {
	restores, err := readRestores(tx)
	return slices.ContainsFunc(restores, func(r restore) bool { return slices.Contains(r.members, node) }), err
}

func memberKey(doc *metapb.ConfigDocument, member string) []byte {
	if i := slices.Index(doc.Members, member); i >= 0 && i < len(doc.MemberKeys) {
		return doc.MemberKeys[i]
	}
	return nil
}
