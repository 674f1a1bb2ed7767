package transfer

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/ctl/migrate"
	"github.com/dsvault/dsv/internal/dev"
)

// oddEntry has what no test can make a real server say: authors, a time out of order, and one that lies ahead.
const oddEntry = `{"custom_metadata": {"team": "a"}, "versions": {
	"3": {"created_time": "2020-01-03T00:00:00.123456789Z", "created_by": {"actor": "ann"}},
	"4": {"created_time": "2020-01-02T00:00:00Z", "deletion_time": "2020-01-05T00:00:00Z", "deleted_by": {"actor": "bob"}},
	"5": {"created_time": "2999-01-01T00:00:00Z", "destroyed": false}}}`

// oneEntry is a source with the secret db.
type oneEntry struct {
	metadata, value string
	config          string   // of the mount
	later           []string // names that come after the first list
	lists           int
}

func (s *oneEntry) Names(context.Context) ([]string, error) {
	if s.lists++; s.lists == 1 {
		return []string{"db"}, nil
	}
	return append(s.later, "db"), nil
}

func (s *oneEntry) History(ctx context.Context, _ string) (migrate.History, error) {
	c, stop := vaultThatSays(map[string]string{"kv/metadata/db": s.metadata, "kv/config": s.config})
	defer stop()
	source, err := new(Importer).VaultHistory(ctx, c, "kv/db")
	if err != nil {
		return migrate.History{}, err
	}
	if _, err := source.Names(ctx); err != nil {
		return migrate.History{}, err
	}
	return source.History(ctx, "db")
}

func (s *oneEntry) Value(_ context.Context, _ string, version uint64) (dsv.Secret, error) {
	return dsv.SecretOf(fmt.Appendf(nil, `{"v":"%s%d"}`, s.value, version)), nil
}

func TestAHistoryImportResumesAndCompares(t *testing.T) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err, dsv.AsError(err).Faults)
		}
	}
	cluster, err := dev.Start(ctx, dev.Options{Memory: true})
	must(err)
	defer cluster.Close()
	for _, line := range cluster.Exports() {
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		t.Setenv(name, strings.Trim(value, "'"))
	}
	c, err := client.FromEnv()
	must(err)
	defer c.Close()
	var said strings.Builder
	namespace := "a"
	dropsDeleted := false
	run := func(source *oneEntry) error {
		in := Importer{Namespace: namespace, DropDeleted: dropsDeleted, Note: notesTo(&said)}
		h, err := in.Inspect(ctx, c, "the source", source)
		if err != nil {
			return err
		}
		return h.Copy(ctx)
	}

	// Nothing comes if a deleted value would be lost, or a value only points to the secret.
	for want, source := range map[string]*oneEntry{
		"would lose its deleted version 4": {metadata: oddEntry},
		"only a reference into 1Password":  {metadata: oddEntry, value: "op://shop/db/"},
	} {
		if err := run(source); err == nil || !strings.Contains(fmt.Sprint(dsv.AsError(err).Faults), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	dropsDeleted = true

	// An earlier run was cut off after one version.
	source := &oneEntry{metadata: oddEntry}
	p, _ := dsv.ParsePath("a", "db")
	there, _ := source.History(ctx, "")
	first := there.Versions[0].ImportedVersion
	first.Skipped = 2
	value, _ := source.Value(ctx, "", 3)
	_, err = c.Import(ctx, p, dsv.Op{Import: &first, Value: value, JSON: true}, nil)
	must(err)
	if _, err := c.Get(ctx, p, nil); dsv.KindOf(err) != dsv.KindNotFound {
		t.Errorf("a part of a history is live: %v", err)
	}
	must(run(source))
	if !strings.Contains(said.String(), "imported 2 versions\ncompared 1 secret") {
		t.Error(said.String())
	}
	here, err := c.History(ctx, p, nil)
	must(err)
	v := here.Versions
	if v[0].State != dsv.VersionDestroyed || v[2].Author != "vault:ann" || v[3].DeletedBy != "vault:bob" {
		t.Errorf("states and authors: %+v", v)
	}
	if v[3].Intervals[0].From.String() != "2020-01-03T00:00:00.123456Z" || v[4].Intervals[0].From.After(v[4].ImportedAt.Time) {
		t.Errorf("times: %+v", v)
	}

	changed := func(from, to string) *oneEntry { return &oneEntry{metadata: strings.Replace(oddEntry, from, to, 1)} }
	for want, source := range map[string]*oneEntry{
		"version 3 differs in its value":  {metadata: oddEntry, value: "other"},
		"is new at the source":            {metadata: oddEntry, later: []string{"more"}},
		"version 3 differs in its author": changed("ann", "eve"),
		"version 3 differs in its times":  changed("123456", "123457"),
		"version 4 differs in its times":  changed("01-05", "01-06"),
		"version 5 differs in whether":    changed("false", "true"),
		"version 5 differs in its expiry": changed("false", `false, "deletion_time": "3000-01-01T00:00:00Z"`),
		"ends with version 6":             changed(`"5"`, `"6"`),
		"--max-versions 7":                {metadata: `{"max_versions": 7,` + oddEntry[1:]},
		"labels":                          changed("team", "owner"),
	} {
		err := run(source)
		if dsv.KindOf(err) != dsv.KindConflict || !strings.Contains(dsv.AsError(err).Faults[0].Detail, want) {
			t.Errorf("%v, want %q", err, want)
		}
	}

	// A secret gets the limits of its entry and its mount. Those of its namespace stay, and are named if they take more.
	const hour = 3600
	for i, l := range []struct {
		entry, mount string
		ns, want     dsv.Limits
		warning      string
	}{
		{entry: `"max_versions": 2,`, mount: `{"max_versions": 20}`, ns: dsv.Limits{MaxVersions: 3}, want: dsv.Limits{MaxVersions: 20}},
		{entry: `"delete_version_after": "2h",`, mount: `{"delete_version_after": "1h", "cas_required": true}`, want: dsv.Limits{TTLSeconds: hour, CASRequired: true}},
		{entry: `"delete_version_after": "2h",`, mount: `{"delete_version_after": "-1ns"}`},
		{entry: `"max_versions": 2,`, mount: denied},
		{mount: `{}`, ns: dsv.Limits{MaxVersions: 10}},
		{mount: `{}`, ns: dsv.Limits{MaxVersions: 9}, warning: "the namespace limited5 has max-versions 9"},
		{mount: `{"delete_version_after": "2h"}`, ns: dsv.Limits{TTLSeconds: hour}, want: dsv.Limits{TTLSeconds: 2 * hour}, warning: "the namespace limited6 has a ttl of 1h"},
	} {
		above, _ := dsv.ParseNamespace(fmt.Sprint("limited", i))
		namespace = above.String() + "/sub"
		_, err := c.SetLimits(ctx, above, dsv.LimitsChange{MaxVersions: &l.ns.MaxVersions, TTLSeconds: &l.ns.TTLSeconds}, nil)
		must(err)
		said.Reset()
		must(run(&oneEntry{metadata: `{` + l.entry + `"versions": {"1": {"created_time": "2020-01-03T00:00:00Z"}}}`, config: l.mount}))
		p, _ := dsv.ParsePath(namespace, "db")
		got, err := c.Metadata(ctx, p, nil)
		must(err)
		inherited, err := c.Limits(ctx, p.NS, nil)
		must(err)
		warned := strings.Contains(said.String(), "WARNING: "+l.warning)
		if got.Limits != l.want || inherited.Effective != l.ns || warned != (l.warning != "") {
			t.Errorf("%+v gives %+v below %+v, and says %s", l, got.Limits, inherited.Effective, &said)
		}
	}

	// The newest versions come without limits, so even those of an entry do not lift a namespace's.
	const entry = `{"max_versions": %d, "versions": {"1": {"created_time": "2020-01-03T00:00:00Z"}}}`
	for _, l := range []struct {
		namespace, metadata string
		warns               bool
	}{
		{"limited0", fmt.Sprintf(entry, 3), false}, {"limited0", fmt.Sprintf(entry, 4), true}, {"limited0", denied, true},
		{"limited6", fmt.Sprintf(entry, 0), true}, {"unlimited", denied, false},
	} {
		source, stop := vaultThatSays(map[string]string{"kv/data/db": `{"data": {"a": "b"}}`, "kv/metadata/db": l.metadata})
		defer stop()
		said.Reset()
		in := Importer{Namespace: l.namespace, Note: notesTo(&said)}
		must(in.ReadVault(ctx, source, "kv/db"))
		in.WarnOfLimits(ctx, c)
		if strings.Contains(said.String(), "WARNING: the namespace "+l.namespace) != l.warns || !strings.Contains(said.String(), "without limits") {
			t.Errorf("%+v says %s", l, &said)
		}
	}
}
