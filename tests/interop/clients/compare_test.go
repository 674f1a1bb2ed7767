package clients

import (
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/access/auth"
)

// party is a server with the values of the $VARIABLES in a list of calls.
type party struct {
	server
	variables map[string]string
}

func compareKV(t *testing.T, s site, bao server) {
	client, err := s.cluster.Client()
	check(t, err)
	defer client.Close()
	request := auth.TokenRequest{Name: "reader", Prefixes: []string{"secret/app"}, Verbs: []string{"read"}}
	reader, err := s.cluster.Issue(t.Context(), client, request)
	check(t, err)

	bao.must(t, "PUT", "sys/policies/acl/reader", `{"policy":"path \"secret/data/app/*\" {capabilities=[\"read\"]}"}`)
	baoReader := bao.must(t, "POST", "auth/token/create", `{"policies":["reader"]}`).text("auth.client_token")
	bao.must(t, "POST", "sys/namespaces/team", "")
	bao.mount(t, "kv", "X-Vault-Namespace: team")
	bao.mount(t, "limited")

	compare(t, "testdata/kv.calls",
		party{s.server, map[string]string{"READER": string(reader.Text().Reveal())}},
		party{bao, map[string]string{"READER": baoReader}})
	compare(t, "testdata/mounts.calls", party{server: s.server}, party{server: bao})
}

// compare sends each call of a file to both servers. Their answers must differ in exactly the fields that the file
// names, for reasons that the reference lists. The head of testdata/kv.calls has the syntax.
func compare(t *testing.T, file string, dsv, bao party) {
	text, err := os.ReadFile(file)
	check(t, err)
	reference := readPage(t, "reference/vault-differences.md")
	calls := regexp.MustCompile(`(?m)^[A-Z].*(\n\t.*)*`).FindAllString(string(text), -1)
	equal := 0
	for _, call := range calls {
		lines := strings.Split(call, "\n\t")
		ours := dsv.play(t, lines[0])
		theirs := bao.play(t, lines[0])
		fields := differingFields(ours, theirs)
		if len(fields) == 0 {
			equal++
		}
		for _, exception := range lines[1:] {
			reason, patterns, _ := strings.Cut(exception, ": ")
			if !strings.Contains(reference, "\n| "+reason+" |") {
				t.Errorf("%s: the reference lists no difference %q", lines[0], reason)
			}
			for pattern := range strings.FieldsSeq(patterns) {
				before := len(fields)
				if fields = without(fields, pattern, ours); len(fields) == before {
					t.Errorf("%s: no difference matches %s", lines[0], pattern)
				}
			}
		}
		for _, field := range fields {
			t.Errorf("%s: %s is %s, and %s in OpenBao", lines[0], field, ours[field], theirs[field])
		}
	}
	t.Logf("%d calls, of which %d have equal answers", len(calls), equal)
}

// without removes the fields that match "GLOB", or "GLOB=VALUE" with DSV's value.
func without(fields []string, pattern string, ours answer) []string {
	glob, value, hasValue := strings.Cut(pattern, "=")
	return slices.DeleteFunc(fields, func(field string) bool {
		matches, _ := path.Match(glob, strings.ReplaceAll(field, "/", "_"))
		return matches && (!hasValue || ours[field] == value)
	})
}

// play sends one call. A token in its answer becomes $TOKEN.
func (p party) play(t *testing.T, line string) answer {
	line = os.Expand(line, func(name string) string { return p.variables[name] })
	parts := strings.Split(line, " | ")
	method, rest, _ := strings.Cut(parts[0], " ")
	target, body, _ := strings.Cut(rest, " ")
	a := p.call(t, method, target, body, parts[1:]...)
	if token := a.text("auth.client_token"); token != "" {
		p.variables["TOKEN"] = token
	}
	return a
}

func differingFields(a, b answer) []string {
	all := maps.Clone(a)
	maps.Copy(all, b)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(field string) bool {
		return a.normalized(field) == b.normalized(field)
	})
}

var (
	randomField  = regexp.MustCompile(`(^|\.)(request_id|accessor|uuid|id|client_token|cluster_id|cluster_name)$`)
	secondsField = regexp.MustCompile(`(^|\.)(ttl|creation_ttl|lease_duration)$`)
	unixField    = regexp.MustCompile(`(^|\.)(server_time_utc|creation_time)$`)
)

// normalized returns a field without what differs between any two servers: random ids, and the exact time.
func (a answer) normalized(field string) string {
	const precision = 10 * time.Minute
	instant, notInstant := time.Parse(time.RFC3339Nano, a.text(field))
	seconds, notSeconds := time.ParseDuration(a[field] + "s")
	switch {
	case randomField.MatchString(field) && a.text(field) != "":
		return "an id"
	case notInstant == nil:
		return "in " + time.Until(instant).Round(precision).String()
	case notSeconds == nil && unixField.MatchString(field):
		return "Unix time in " + time.Until(time.Unix(0, 0).Add(seconds)).Round(precision).String()
	case notSeconds == nil && secondsField.MatchString(field):
		return seconds.Round(precision).String()
	}
	return a[field]
}
