package meta

import (
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// TickRecord returns a new TICK, a record that changes nothing but the clock of its partition.
func TickRecord() *metapb.Record {
	return &metapb.Record{Version: FirstLevel, Body: &metapb.Record_Tick{Tick: &metapb.Tick{}}}
}
