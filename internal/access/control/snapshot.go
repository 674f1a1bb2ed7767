package control

import (
	"encoding/binary"
	"errors"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// ValidateRow returns an error for a row of an untrusted snapshot with which its author could gain permanent rights.
// configs are the CONFIGs that have taken effect, and newLog is the generation of the log that is to begin with the
// snapshot. Rows of other packages pass.
func ValidateRow(row *metapb.Row, configs []*metapb.Config, newLog int) error {
	key, value := string(row.GetKey()), row.GetValue()
	if strings.HasPrefix(key, configsPrefix) {
		c := new(metapb.Config)
		if proto.Unmarshal(value, c) != nil || !meta.HasConfig(configs, c.GetDocument()) {
			return errors.New("it has a configuration that the cluster never accepted")
		}
	}
	if key == offsetKey {
		if len(value) != offsetRowSize || binary.BigEndian.Uint64(value)/dsv.LogPlaces >= uint64(newLog) {
			return errors.New("it names an offset in a later log, so nodes would skip records there")
		}
	}
	if k, id := kindOf(row.GetKey()); k != nil {
		return k.validateRow(id, value)
	}
	return nil
}
