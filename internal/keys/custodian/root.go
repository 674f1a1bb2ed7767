package custodian

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/keeper"
)

// RecoverRoot rebuilds a node's root key without that node, from the content of its share file and the keys of enough
// custodians. Keys that have no share in the file are ignored. The caller wipes the result.
func RecoverRoot(text []byte, cluster string, node dsv.NodeID, keys []*Key) (*keeper.Root, error) {
	list, _ := parseShares(text) // The undamaged lines may be enough.
	if len(list) == 0 {
		return nil, errors.New("it has no share for a key custodian")
	}
	var parts [][]byte
	defer func() { crypt.Wipe(parts) }()
	var missing []string
	for _, s := range list {
		i := slices.IndexFunc(keys, func(k *Key) bool { return bytes.Equal(k.Custodian().id(), s.KeyID) })
		if i < 0 {
			missing = append(missing, s.Name)
			continue
		}
		part, err := s.decrypt(keys[i], cluster, node)
		if err != nil {
			return nil, fmt.Errorf("the share of %s is damaged, or is not for %s", s.Name, node)
		}
		parts = append(parts, part)
	}
	first := list[0]
	if len(parts) < first.Threshold {
		return nil, dsv.E(dsv.KindDenied, dsv.CodeDenied, fmt.Sprintf(
			"the root key of %s takes the keys of %d custodians, and %d of the given ones fit. Add the key that one of these had then: %s",
			node, first.Threshold, len(parts), strings.Join(missing, ", ")))
	}
	check := keeper.Check{Generation: first.Generation, Value: [32]byte(first.Check)}
	return keeper.CombineRoot(cluster, node, parts[:first.Threshold], check)
}
