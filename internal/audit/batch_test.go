package audit_test

import (
	"testing"

	"github.com/dsvault/dsv"
)

// The second batch repeats one audit record, and makes another.
func (w *world) batches(t *testing.T) {
	w.store(t, "batched", 4)
	program := w.issue(t, "program", "batched", "read")
	for _, key := range []string{"K1", "K2"} {
		w.expect(t, 200, 0, program, `POST /v1/ns/batched/batch {"operations":[{"op":"get","key":"K0"},{"op":"get","key":"`+key+`"}]}`)
	}
	has(t, w.ctl(t, 0, "audit", "exposed", "program"), "K0 1 current yes 2", "K1 1 current yes 1", "K2 1 current yes 1", "!K3")
	has(t, w.ctl(t, 0, "audit", "list", "--caller", "program"), "!UNREPORTED")
	for _, e := range w.events(t, dsv.AuditFilter{Caller: "program", Operation: dsv.AuditRead}) {
		if len(e.Holders) < 3 || e.RequestID == "" {
			t.Errorf("%+v", e)
		}
	}
}
