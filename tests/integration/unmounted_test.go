package integration

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestUnmountedDisks: three nodes start with empty directories in place of their disks. They must wait, and
// status must name them. One goes on once the operator says that its disk is lost, the others with their disks.
func TestUnmountedDisks(t *testing.T) {
	long.Only(t)
	w := quiet(t)
	move := func(from, to string) {
		t.Helper()
		for i := range 3 {
			if err := errors.Join(w.Node(i).Kill(), os.RemoveAll(w.DataDir(i)+to), os.Rename(w.DataDir(i)+from, w.DataDir(i)+to)); err != nil {
				t.Fatal(err)
			}
		}
	}
	start := func(nodes ...int) {
		t.Helper()
		for _, i := range nodes {
			if err := w.Node(i).Start(); err != nil {
				t.Fatal(err)
			}
		}
	}
	waiting := func(names string) {
		t.Helper()
		until(t, "status names "+names, func() error {
			s, err := w.at[3].Status(t.Context())
			if err == nil && !strings.Contains(strings.Join(s.Alarms, "\n"), "empty disk on "+names+": is it mounted?") {
				err = fmt.Errorf("%q", s.Alarms)
			}
			return err
		})
	}
	move("", ".disk")
	start(0, 1, 2)
	waiting("n1, n2, n3")
	if _, err := w.at[3].Create(t.Context(), pathOf(t, "unmounted", "K"), secret("v"), nil); dsv.KindOf(err) != dsv.KindUnavailable {
		t.Errorf("a write: %v", err)
	}
	lay := w.Layout()
	if out, err := w.Ctl(t.Context(), "nodes", "new-key", "n1", "--yes", "--dir", lay.Dir, "--with", lay.OperatorKey(1)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := w.Node(0).Kill(); err != nil {
		t.Fatal(err)
	}
	start(0)
	until(t, "n1 begins anew", func() error {
		_, err := w.at[0].Status(t.Context())
		return err
	})
	waiting("n2, n3")
	move(".disk", "")
	start(0, 1, 2)
	w.healthy(t)
	w.allSeeds(t)
}
