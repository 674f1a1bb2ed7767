package control

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// restorePrefix begins the salt of the first CONFIG after a restore. The mark is in the salt, because a restore keeps
// the level of its backups, and every level accepts any salt.
const restorePrefix = "restore "

// RestoreSalt returns the salt of the first CONFIG after a restore. No other restore may have the same id.
func RestoreSalt(id []byte) []byte { return append([]byte(restorePrefix), id...) }

// LastRestore returns the id of the newest restore among the CONFIGs of the control topic, or "" if there is none.
func LastRestore(tx store.Txn) (string, error) {
	configs, err := readConfigs(tx, configsPrefix)
	if err != nil {
		return "", err
	}
	for _, c := range slices.Backward(configs) {
		document := new(metapb.ConfigDocument)
		if err := proto.Unmarshal(c.GetDocument(), document); err != nil {
			return "", errRow
		}
		if id, restored := bytes.CutPrefix(document.GetSalt(), []byte(restorePrefix)); restored {
			return string(id), nil
		}
	}
	return "", nil
}
