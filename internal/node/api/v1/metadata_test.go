package v1_test

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/apitest"
)

// playMetadata holds the answers of the routes for metadata, limits, imports and mounts against the document, and notes them in got.
func playMetadata(t *testing.T, d doc, got map[string]bool) {
	n := apitest.Serve(t, nil)
	const (
		secret = secretPattern
		list   = "/v1/ns/{ns}/secrets"
		limits = "/v1/ns/{ns}/limits"
		mount  = "/v1/ns/{ns}/mount"
		past   = `"intervals":[{"valid_from":"2020-01-01T00:00:00Z","valid_to":null}]`
	)
	for _, s := range []struct {
		method, target, body string
		status               int
		has                  string
	}{
		{"GET", secret + "/metadata", "", 404, "not_found"},
		{"PATCH", secret + "/metadata", `{"if_exists":true}`, 404, "not_found"},
		{"PATCH", secret + "/metadata", `{"labels":{"a":"1","b":"x=y"}}`, 200, `"version":0`},
		{"PATCH", secret + "/metadata", `{"labels":{"a":null},"if_revision":1}`, 200, `"labels":{"b":"x=y"}`},
		{"PATCH", secret + "/metadata", `{"if_revision":1}`, 412, "revision_mismatch"},
		{"PATCH", secret + "/metadata", `{"labels":{"a":1}}`, 400, "must be a string"},
		{"PATCH", secret + "/metadata", `{"labels":{"a":"\n"}}`, 400, "control character"},
		{"PATCH", secret + "/metadata", `{"max_versions":4294967296}`, 400, "max_versions"},
		{"PUT", secret, `{"text":"y"}`, 404, "upsert=true"},
		{"PATCH", limits, `{"labels":{}}`, 400, "not a known field"},
		{"PATCH", limits, `{"cas_required":true}`, 200, `"cas_required":true`},
		{"GET", limits, "", 200, `"cas_required":true`},
		{"POST", secret, `{"text":"[]","json":true}`, 400, "not a JSON object"},
		{"POST", secret, `{"text":"x","expires":"2020-01-01T00:00:00Z"}`, 400, "in the past"},
		{"POST", secret, `{"text":"x","ignore_missing":true}`, 400, "does not belong"},
		{"POST", secret, `{"text":"{}","json":true,"ttl_seconds":3600}`, 201, `"expires"`},
		{"PUT", secret, `{"text":"y"}`, 412, "cas_required"},
		{"GET", secret, "", 200, `"json":true`},
		{"HEAD", secret, "", 200, ""},
		{"GET", list + "?label=b%3Dx%3Dy&expires_by=2200-01-01T00:00:00Z", "", 200, `"key":"K"`},
		{"GET", list + "?label=b%3Dx%3Dy,!a&label=b%3D&expires_by=2d", "", 200, `"key":"K"`},
		{"GET", list + "?label=b!%3Dx%3Dy", "", 200, `"names":[]`},
		{"GET", list + "?label=b+in+(x", "", 400, "must be a selector"},
		{"GET", secret + "?version=01", "", 200, `"version":1`},
		{"GET", list + "?label=b&label=a", "", 200, `"names":[]`},
		{"PUT", secret, `{"text":"y","if_last_version":1}`, 200, `"version":2`},
		{"POST", secret + "/delete-versions", `{"versions":[]}`, 400, "is empty"},
		{"POST", secret + "/delete-versions", `{"versions":[1]}`, 200, `"previous_valid_to":null`},
		{"GET", secret + "?version=1", "", 404, `"deleted"`},
		{"POST", "/v1/ns/{ns}/env", `{"text":"A=secret(K@1)"}`, 404, "was deleted"},
		{"GET", secret + "/versions", "", 200, "deleted_at"},
		{"POST", secret + "/undelete-versions", `{"versions":[1]}`, 200, `"version":1`},
		{"GET", secret + "/metadata", "", 200, `"last_version":2`},
		{"POST", secret + "/import", `{"text":"x","import":{"version":3,"last":true,` + past + `}}`, 409, "exists"},
		{"POST", secret + "/purge", "", 200, ""},
		{"POST", secret + "/import", `{"text":"x","import":{"version":1,` + past + `}}`, 400, "valid_to"},
		{"POST", secret + "/import", `{"text":"x","import":{"version":3,"skipped":2,"last":true,` + past + `}}`, 200, "2020-01-01"},
		{"GET", secret + "/versions", "", 200, "imported_by"},
		{"PATCH", secret + "/metadata", `{"due":"2021-01-01T00:00:00Z"}`, 200, `"due":"2021-01-01T`},
		{"PATCH", secret + "/metadata", `{"due":"soon"}`, 400, "due"},
		{"GET", secret + "/metadata", "", 200, `"due":"2021-01-01T`},
		{"GET", list + "?expires_by=2022-01-01T00:00:00Z", "", 200, `"due":"2021-01-01T`},
		{"PUT", secret, `{"text":"z","metadata":{"due":null}}`, 400, "beside its value"},
		{"PUT", secret, `{"text":"z","if_last_version":3,"due":"2100-01-01T00:00:00Z"}`, 200, `"replaced":{"due":"2021-01-01T`},
		{"GET", secret, "", 200, `"due":"2100-01-01T`},
		{"PATCH", secret + "/metadata", `{"due":null}`, 200, `"version":4`},
		{"GET", list + "?expires_by=2200-01-01T00:00:00Z", "", 200, `"names":[]`},
		{"GET", mount, "", 404, "not_found"},
		{"PATCH", mount, `{"description":"d"}`, 404, "not_found"},
		{"PUT", mount, `{"version":1}`, 409, "--adopt"},
		{"PUT", mount, `{"default_lease_seconds":60}`, 200, `"adopted":true`},
		{"PATCH", mount, `{"version":1}`, 400, "downgrade"},
		{"PATCH", mount, `{"description":"d"}`, 200, `"description":"d","default_lease_seconds":60`},
		{"GET", mount, "", 200, `"version":2`},
		{"GET", "/v1/cluster/mounts?below=team-a", "", 200, `"path":"team-a/app"`},
		{"DELETE", mount, "", 409, "adopted"},
		{"DELETE", mount + "?keep_secrets=true", "", 204, ""},
		{"GET", "/v1/cluster/mounts", "", 200, `"mounts":[]`},
	} {
		url := strings.NewReplacer("{ns}", "team-a%2Fapp", "{key}", "K").Replace(s.target)
		r := apitest.Call(t, n, s.method, url, string(n.Cluster.Token.Reveal()), s.body)
		if r.StatusCode != s.status || !strings.Contains(r.Text, s.has) {
			t.Errorf("%v: %d %s", s, r.StatusCode, r.Text)
		}
		pattern, _, _ := strings.Cut(s.target, "?")
		checkReply(t, d, pattern, r)
		got[s.method+" "+pattern] = true
	}
}
