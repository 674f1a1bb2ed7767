package sim

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/operator/rebuild"
)

// lifecycleStates has, for each key, the writes that bring a secret into one of the states of level 4.
func lifecycleStates() map[string][]dsv.Op {
	put := func(value string) dsv.Op { return dsv.Op{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte(value))} }
	imported := func(last bool, to dsv.Time) dsv.Op {
		past := &dsv.ImportedVersion{Version: 2, Skipped: 1, Last: last, Intervals: []dsv.Interval{{From: dsv.TimeOf(1), To: to}}}
		return dsv.Op{Kind: dsv.OpImport, Value: dsv.SecretOf([]byte("imported")), Import: past}
	}
	labels, _ := dsv.LabelsOf(map[string]string{"owner": "me"})
	metadata := &dsv.MetadataChange{Labels: labels, LimitsChange: dsv.LimitsChange{MaxVersions: new(int64(1))}}
	return map[string][]dsv.Op{
		"purged":     {put("a"), {Kind: dsv.OpPurge}},
		"reused":     {put("a"), {Kind: dsv.OpPurge}, put("b")},
		"imported":   {imported(true, dsv.Time{})},
		"importing":  {imported(false, dsv.TimeOf(2))},
		"flagged":    {put("hidden"), put("b"), {Kind: dsv.OpDeleteVersions, Versions: []uint64{1}}},
		"expired":    {{Kind: dsv.OpPut, Value: dsv.SecretOf([]byte("hidden")), TTLSeconds: 1}},
		"trimmed":    {put("a"), {Kind: dsv.OpSetMetadata, Metadata: metadata}, put("b")},
		"no%20value": {{Kind: dsv.OpSetMetadata, Metadata: metadata}},
	}
}

// describeEntries returns all that the first node tells of a secret, with its values.
func (w *world) describeEntries(key string) string {
	c, s, _ := w.session(0)
	m, entries, err := c.Secrets.Entries(context.Background(), s, simPath(key))
	text := fmt.Sprintln(m.Labels, m.LastVersion, dsv.CodeOf(err))
	for _, listed := range entries {
		e, err := c.Secrets.Entry(context.Background(), s, simPath(key), listed.Version.Version)
		w.must(err)
		text += fmt.Sprintf("%d %v %v %v %q\n", e.Version.Version, e.Intervals, e.DeletionTime, e.Limits, e.Value.Reveal())
	}
	return text
}

func TestLifecycleStatesOutlastRepairAndRestore(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		kept := auth.NewToken()
		verbs := strings.Fields("read list history create update delete undelete destroy import")
		issue, err := auth.Issue(kept, auth.TokenRequest{Name: "kept", Prefixes: []string{""}, Verbs: verbs})
		w.must(err)
		w.administer(issue)
		w.token = kept.Text()
		write := func(key string, op dsv.Op) {
			op.Key = simPath(key).Key
			w.must(w.write(0, simPath(key).NS, op))
		}
		want := map[string]string{}
		for key, ops := range lifecycleStates() {
			for _, op := range ops {
				write(key, op)
			}
			time.Sleep(2 * time.Second)
			want[key] = w.describeEntries(key)
		}
		c, s, _ := w.session(0)
		for _, name := range []string{"kv/prod", "kv/test"} {
			_, err := c.Mounts.EnableMount(context.Background(), s, pathOf(name, "K").NS, dsv.MountChange{Version: 1}, gateway.Meta{})
			w.must(err)
		}
		w.must(c.Mounts.DisableMount(context.Background(), s, pathOf("kv/test", "K").NS, false, gateway.Meta{}))

		// The restore has only k backups, so it needs each shard that the first node has repaired.
		w.crash(0, true)
		w.start(0)
		w.ready(0)
		time.Sleep(30 * time.Second)
		w.checkQuiet()
		w.restore(w.backUpAll()[:3], func(*slot) {})
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Keep: []string{kept.ID}}))
		w.restartFor(30 * time.Second)
		w.checkQuiet()

		c, s, _ = w.session(0)
		for name, disabled := range map[string]bool{"kv/prod": false, "kv/test": true} {
			got, err := c.Mounts.MountOf(context.Background(), s, pathOf(name+"/app", "K").NS)
			if err != nil || got.Path != name || got.Version != 1 || got.Disabled != disabled {
				w.t.Errorf("the mount %s is %+v, %v", name, got, err)
			}
		}
		for key := range want {
			if got := w.describeEntries(key); got != want[key] {
				w.t.Errorf("%s is\n%swant\n%s", key, got, want[key])
			}
		}
		for _, key := range []string{"flagged", "expired"} {
			write(key, dsv.Op{Kind: dsv.OpUndeleteVersions, Versions: []uint64{1}, TTLSeconds: 3600})
			if got := w.describeEntries(key); !strings.Contains(got, "hidden") {
				w.t.Errorf("%s after an undelete is\n%s", key, got)
			}
		}
	})
}
