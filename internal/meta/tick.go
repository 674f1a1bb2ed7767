package meta

import (
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// BarrierRecord returns a new barrier (TICK on the wire): a record that changes nothing but the clocks of its
// partition.
func TickRecord() *metapb.Record {
	return &metapb.Record{Version: FirstLevel, Body: &metapb.Record_Tick{Tick: &metapb.Tick{}}}
}
