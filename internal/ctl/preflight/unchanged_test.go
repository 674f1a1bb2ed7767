package preflight

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

func TestOnlyAnOlderClusterGetsAWriteWithoutTheCondition(t *testing.T) {
	read := dsv.Position{Offset: 7}
	conflict := dsv.E(dsv.KindPrecondition, dsv.CodeVersionMismatch, "")
	for refusal, want := range map[error]error{conflict: conflict, dsv.Invalid("if_unchanged_since", ""): nil} {
		_, err := WriteIfUnchanged(read, client.WriteOptions{IfVersion: new(uint64)}, func(o *client.WriteOptions) (dsv.Written, error) {
			if o.IfUnchangedSince != nil || o.IfVersion == nil {
				return dsv.Written{}, refusal
			}
			return dsv.Written{}, nil
		})
		batchErr := BatchIfUnchanged(map[dsv.Key]dsv.Position{{}: read}, []dsv.Op{{}}, func(ops []dsv.Op) error {
			if ops[0].IfUnchangedSince == read.String() {
				return refusal
			}
			return nil
		})
		if err != want || batchErr != want {
			t.Errorf("after %v: got %v and %v, want %v", refusal, err, batchErr, want)
		}
	}
}
