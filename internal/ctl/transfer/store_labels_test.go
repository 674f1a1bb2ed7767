package transfer

import (
	"fmt"
	"io"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

func TestManyLabeledValuesChangeTogether(test *testing.T) {
	t := moves{T: test, c: startCluster(test)}
	ns := crypt.Must(dsv.ParseNamespace("labeled"))
	store := func(keys int, release string) {
		all, attrs := Secrets{}, map[string]Attributes{}
		for i := range keys {
			name := fmt.Sprint("K", i)
			all[name] = dsv.SecretOf([]byte(release))
			attrs[name] = Attributes{Labels: crypt.Must(dsv.LabelsOf(map[string]string{"release": release}))}
		}
		target := Target{Client: t.c, Namespace: ns.String(), Update: true, Note: notesTo(io.Discard)}
		plan, err := target.Check(t.Context(), "file", all, attrs)
		t.must(plan, err)
		t.must(nil, plan.Store(t.Context()))
	}
	store(2*dsv.MaxLabeledOps+1, "1")
	store(2*dsv.MaxLabeledOps+3, "2")

	page, err := t.c.List(t.Context(), ns, &dsv.ListOptions{SyncMarks: true})
	t.must(page, err)
	if len(page.Names) != 2*dsv.MaxLabeledOps+3 {
		t.Fatalf("there are %d secrets", len(page.Names))
	}
	for _, name := range page.Names {
		if name.Changed != page.Names[0].Changed || name.Labels.Get("release") != "2" {
			t.Errorf("%+v lacks its label, or has not changed with %+v", name, page.Names[0])
		}
	}
}
