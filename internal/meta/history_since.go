package meta

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/store"
)

// HistorySince is History for a caller who cares only about the time from t on. Of the oldest versions, which had ended
// before t and were not touched again, it returns only the last. That saves most of the work for a long history.
func HistorySince(tx store.Txn, p dsv.Partition, path dsv.Path, t int64, count func(Version) error) ([]Version, error) {
	var interval metapb.Interval
	return readHistory(tx, p, path, 0, count, func(row []byte) bool {
		encoded := intervalOfUnstamped(row)
		return proto.Unmarshal(encoded, &interval) == nil && interval.GetToUs() != 0 && interval.GetToUs() < t
	})
}

// These are the numbers of the fields of a VersionRow that hold the time of a change.
const (
	fieldInterval         = 2
	fieldDestruction      = 13
	fieldDestructionOfAll = 14
	fieldDeleted          = 17
	fieldImported         = 18
)

// intervalOfUnstamped returns the newest interval of an encoded VersionRow, or nil if the row has another time of a change
// or is malformed. It does not decode the digests, which are most of the row.
func intervalOfUnstamped(row []byte) (interval []byte) {
	for len(row) > 0 {
		field, _, size := protowire.ConsumeField(row)
		if size < 0 {
			return nil
		}
		switch field {
		case fieldDestruction, fieldDestructionOfAll, fieldDeleted, fieldImported:
			return nil
		case fieldInterval:
			interval, _ = protowire.ConsumeBytes(row[protowire.SizeTag(field):size])
		}
		row = row[size:]
	}
	return interval
}
