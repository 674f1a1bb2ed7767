package audit_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/disk"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/need"
)

// All nodes share one ext4 that is full to the last byte, and get more audit records than their files can hold.
func TestReadsAreRecordedOnFullDisks(t *testing.T) {
	long.Only(t)
	need.Root(t)
	dir := t.TempDir()
	volume := &disk.Volume{Image: filepath.Join(dir, "image"), At: filepath.Join(dir, "disk")}
	must(t, volume.Make(3<<30))
	t.Cleanup(func() { must(t, volume.Unmount()) })
	w := start(t, cluster.Options{Data: volume.At})

	const secrets = 200
	namespace := strings.Repeat("n", 250) + "/" + strings.Repeat("s", 250) // Long names fill the ring sooner.
	w.store(t, namespace, secrets)
	var tokens, gets []string
	for i := range 8 {
		tokens = append(tokens, w.issue(t, fmt.Sprint("app-", i), "", "read"))
	}
	for i := range secrets {
		gets = append(gets, fmt.Sprintf(`{"op":"get","key":"K%d"}`, i))
	}
	must(t, volume.Fill(ctx))
	_, refusal := w.call(0, w.token, `POST /v1/ns/a/secrets/NEW {"text":"x"}`)
	has(t, refusal, "disk_full")

	for i, token := range tokens {
		for gateway := range 5 {
			w.expect(t, 200, gateway, token, `POST /v1/ns/-/batch {"operations":[`+strings.Join(gets, ",")+`]}`, "X-DSV-Namespace", namespace)
		}
		if events := w.events(t, dsv.AuditFilter{Caller: fmt.Sprint("app-", i)}); len(events) != 5*secrets {
			t.Fatalf("%d events for %d reads", len(events), 5*secrets)
		}
	}
	has(t, w.expect(t, 200, 0, w.token, "GET /v1/cluster"), "has audit records only since", "!cannot write its audit log")
}
