package auditcmd

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/disk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func configIn(t *testing.T, format Format) sinkConfig {
	dir := t.TempDir()
	return sinkConfig{Format: format, File: filepath.Join(dir, "out"), CursorFile: filepath.Join(dir, "cursor")}
}

// run is one life of an exporter, which gets one page. Each letter of ids is an audit record.
func run(t *testing.T, cfg sinkConfig, wantAfter, ids string, silent ...dsv.NodeID) {
	t.Helper()
	s, err := openSink(cfg)
	must(t, err)
	if s.NextCursor() != wantAfter {
		t.Fatalf("goes on after %q, want %q", s.NextCursor(), wantAfter)
	}
	page := dsv.AuditRecords{Cursor: ids, Silent: silent}
	for _, id := range ids {
		page.Records = append(page.Records, dsv.AuditRecord{ID: string(id)})
	}
	must(t, errors.Join(s.Write(page), s.Close()))
}

func idsIn(file string) (ids string) {
	for line := range bytes.Lines(crypt.Must(os.ReadFile(file))) {
		ids += idOf(line) + " "
	}
	return ids
}

func TestACrashLeavesNoGapAndNoDuplicate(t *testing.T) {
	for _, format := range []Format{formatJSON, formatOCSF} {
		cfg := configIn(t, format)
		run(t, cfg, "", "ab")
		cursor := crypt.Must(os.ReadFile(cfg.CursorFile))
		run(t, cfg, "ab", "cde")
		// The crash comes in the middle of e. Afterwards the node that has c is away for a while.
		must(t, os.WriteFile(cfg.CursorFile, cursor, 0o600))
		must(t, os.Truncate(cfg.File, crypt.Must(os.Stat(cfg.File)).Size()-9))
		run(t, cfg, "ab", "def", "n1")
		run(t, cfg, "def", "cg")
		must(t, os.Rename(cfg.File, cfg.File+".1"))
		run(t, cfg, "cg", "h")
		if got := idsIn(cfg.File+".1") + idsIn(cfg.File); got != "a b c d e f g h " {
			t.Errorf("%s: %q", format, got)
		}
	}
}

func TestACursorFileIsChecked(t *testing.T) {
	cfg := configIn(t, formatJSON)
	first := crypt.Must(openSink(cfg))
	if _, err := openSink(cfg); !errors.Is(err, disk.ErrInUse) {
		t.Errorf("a second exporter: %v", err)
	}
	must(t, first.Close())
	for _, content := range []string{"", "{}", "null", "A=1", `{"size":-1}`} {
		must(t, os.WriteFile(cfg.CursorFile, []byte(content), 0o600))
		if _, err := openSink(cfg); err == nil || !strings.Contains(err.Error(), "is not the cursor file") {
			t.Errorf("%q: %v", content, err)
		}
	}
}

func TestOCSF(t *testing.T) {
	r := dsv.AuditRecord{ID: "id", Node: "n1", Sequence: 7, Role: dsv.AuditGateway, AuditFacts: dsv.AuditFacts{
		Time: dsv.TimeOf(1e6), Last: dsv.TimeOf(2e6), Count: 2, Operation: dsv.AuditRead, Outcome: dsv.AuditOK, Caller: "token:1",
		CallerName: "a\n\x1b\u009b\u2028", Namespace: "ns", Key: "K", Version: 3, Address: "192.0.2.7", RequestID: "r",
	}}
	const want = `{"category_uid":6,"class_uid":6003,"activity_id":2,"type_uid":600302,"time":1000,"start_time":1000,"end_time":2000,` +
		`"count":2,"severity_id":1,"status_id":1,"status_code":"ok","metadata":{"version":"1.8.0","product":{"name":"DSV","vendor_name":"DSV"},` +
		`"uid":"id","sequence":7,"log_name":"gateway"},"actor":{"user":{"uid":"token:1","name":"a\n\u001b\u009b\u2028"}},` +
		`"api":{"operation":"read","request":{"uid":"r"}},"src_endpoint":{"ip":"192.0.2.7"},"dst_endpoint":{"name":"n1"},` +
		`"resources":[{"uid":"ns:K","name":"K","type":"secret","namespace":"ns","version":"3"}]}` + "\n"
	if got := string(crypt.Must(formatOCSF.appendLine(nil, r))); got != want {
		t.Error(got)
	}
	r.Operation, r.Outcome = dsv.AuditLogin, "login_refused"
	if e := ocsfOf(r); e.TypeUID != 300201 || e.CategoryUID != 3 || e.StatusID != 2 || e.User.UID != "token:1" {
		t.Errorf("%+v", e)
	}
}
