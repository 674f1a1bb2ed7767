package dotenv

import (
	"cmp"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/envfile/foreign"
)

// ForeignFaults returns a fault for each plain value that is another tool's ciphertext, or points into another vault.
func (f *File) ForeignFaults(guard foreign.Guard) []dsv.Fault {
	guard = guard.Within(f.text)
	return lists.FilterMap(f.items, func(it *item) (dsv.Fault, bool) {
		if !it.isPlain() {
			return dsv.Fault{}, false
		}
		detail := guard.Fault(it.name, it.read(f.text).value)
		return invalid(it.line, it.name, detail), detail != ""
	})
}

// ExplainForeign rewrites each fault that is about ciphertext or a pointer, to name that as its cause.
func (f *File) ExplainForeign(guard foreign.Guard, faults []dsv.Fault) []dsv.Fault {
	guard = guard.Within(f.text)
	values := f.PlainValues()
	for i, fault := range faults {
		faults[i].Detail = cmp.Or(guard.Fault(fault.Name, values[fault.Name]), fault.Detail)
	}
	return faults
}
