package meta

import (
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// BarrierRecord returns a new barrier (BARRIER on the wire): a record that changes nothing but the clocks of its
// partition.
func BarrierRecord() *metapb.Record {
	return &metapb.Record{Version: format.First, Body: &metapb.Record_Barrier{Barrier: &metapb.Barrier{}}}
}
