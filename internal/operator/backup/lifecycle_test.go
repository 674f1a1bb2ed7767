package backup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/recovery"
)

// fakeBucket imitates a bucket with a recent backup and an expired one below dsv/.
type fakeBucket struct {
	versioned, archived, hidesSettings bool
	rules                              string
}

const expiredKey = "dsv/prod-n1-2020-01-01T020000.000Z.dsvbackup"

// start serves the bucket. It fails the test if the job lists outside its prefix, or names a version.
func (b fakeBucket) start(t *testing.T, backup []byte) {
	recentKey := "dsv/prod-n1-" + time.Now().UTC().Format(stamp) + suffix
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		refuse := func(status int, code string) {
			w.WriteHeader(status)
			fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
		}
		switch query := r.URL.Query(); {
		case query.Has("list-type") && strings.HasPrefix(query.Get("prefix"), "dsv/audit-"):
			fmt.Fprint(w, "<ListBucketResult/>")
		case query.Has("versionId"), query.Has("versions"), query.Has("list-type") && query.Get("prefix") != "dsv/":
			t.Errorf("the job sends %s %s", r.Method, r.URL)
		case query.Has("list-type"):
			fmt.Fprintf(w, "<ListBucketResult><Contents><Key>%s</Key></Contents><Contents><Key>%s</Key></Contents></ListBucketResult>", expiredKey, recentKey)
		case b.hidesSettings && (query.Has("versioning") || query.Has("lifecycle")):
			refuse(http.StatusForbidden, "AccessDenied")
		case query.Has("versioning") && b.versioned:
			fmt.Fprint(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
		case query.Has("versioning"):
			fmt.Fprint(w, "<VersioningConfiguration/>")
		case query.Has("lifecycle"):
			fmt.Fprintf(w, "<LifecycleConfiguration>%s</LifecycleConfiguration>", b.rules)
		case r.Method == http.MethodDelete:
			w.WriteHeader(http.StatusNoContent)
		case b.archived && strings.HasSuffix(r.URL.Path, expiredKey):
			refuse(http.StatusForbidden, "InvalidObjectState")
		default:
			if b.versioned {
				w.Header().Set("X-Amz-Version-Id", "v1")
			}
			w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
			_, _ = w.Write(backup)
		}
	}))
	t.Cleanup(s3.Close)
	clearAWS(t)
	t.Setenv("AWS_ENDPOINT_URL_S3", s3.URL)
	t.Setenv("AWS_REGION", "us-east-1")
	t.Setenv("AWS_ACCESS_KEY_ID", "KEY")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
}

func TestAJobNamesTheMissingLifecycleRule(t *testing.T) {
	const (
		versions = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>"
		files    = "<Expiration><Days>90</Days></Expiration>"
		archive  = "<Transition><Days>10</Days><StorageClass>GLACIER</StorageClass></Transition>"
	)
	rule := func(status, prefix, action string) string {
		return fmt.Sprintf("<Rule><Status>%s</Status><Filter><Prefix>%s</Prefix></Filter>%s</Rule>", status, prefix, action)
	}
	for b, want := range map[fakeBucket]recovery.Leftover{
		{}:                                     "",
		{hidesSettings: true}:                  "",
		{versioned: true}:                      recovery.OldVersions,
		{versioned: true, hidesSettings: true}: recovery.OldVersions,
		{versioned: true, rules: rule("Enabled", "dsv/", versions)}:  "",
		{versioned: true, rules: rule("Enabled", "logs/", versions)}: recovery.OldVersions,
		{versioned: true, rules: rule("Disabled", "", versions)}:     recovery.OldVersions,
		{archived: true}: recovery.Archived,
		{rules: rule("Enabled", "dsv/prod-", archive)}:                                 recovery.Archived,
		{archived: true, rules: rule("Enabled", "dsv/prod-", files)}:                   "",
		{rules: rule("Enabled", "", archive)}:                                          recovery.AuditAges,
		{rules: rule("Enabled", "dsv/", files)}:                                        recovery.AuditAges,
		{rules: rule("Enabled", "dsv/", "<Expiration><Days>2555</Days></Expiration>")}: "",
	} {
		s := newSite(t)
		var said strings.Builder
		s.Out, s.Note = "s3://bucket/dsv", func(format string, a ...any) { fmt.Fprintf(&said, format, a...) }
		b.start(t, s.stream("n1", "a", 100))
		n := &fakeNode{site: s, leftover: recovery.Undeletable}
		if _, err := n.run(day); (err != nil) != (want == recovery.AuditAges) || n.leftover != want {
			t.Errorf("%+v: the job reports %q and %v, want %q", b, n.leftover, err, want)
		}
		if b.archived && want != "" && !strings.Contains(said.String(), expiredKey) {
			t.Errorf("%+v: the job says %q", b, &said)
		}
		if got, err := MissingRule(t.Context(), s.Out, day); err != nil || got != want && !b.archived {
			t.Errorf("%+v: the installation finds %q and %v, want %q", b, got, err, want)
		}
		if _, err := n.run(0); (err != nil) != (want == recovery.AuditAges) {
			t.Errorf("%+v: a job that deletes nothing ends with %v", b, err)
		}
	}
}
