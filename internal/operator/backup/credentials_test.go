package backup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

func TestNoRequestGoesOutUnsigned(t *testing.T) {
	var requests atomic.Int32
	s3 := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		if got := r.Header.Get("Authorization"); !strings.Contains(got, "Credential=KEY/") {
			t.Errorf("a request has the authorization %q", got)
		}
		fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
	}))
	defer s3.Close()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_ENDPOINT_URL", s3.URL)
	t.Setenv("AWS_REGION", "test")
	t.Setenv("AWS_PROFILE", "mistyped")
	p, err := placeOf("s3://bucket")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.list(t.Context(), "s3://bucket/"); !strings.Contains(fmt.Sprint(err), `profile "mistyped"`) {
		t.Errorf("without credentials: %v", err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "KEY")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	if _, err := p.list(t.Context(), "s3://bucket/"); err != nil || requests.Load() != 1 {
		t.Errorf("with credentials: %d requests, %v", requests.Load(), err)
	}
}
