package backup

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

func clearAWS(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
}

// This test only computes the address, and makes no client.
func TestTheDefaultServiceIsAmazon(t *testing.T) {
	clearAWS(t)
	if got, err := s3Endpoint(); err != nil || got.String() != "https://s3.amazonaws.com" {
		t.Errorf("%v, %v", got, err)
	}
}

func TestWebIdentityWithAPrivateCA(t *testing.T) {
	sts := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>WEB</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
	}))
	defer sts.Close()
	s3 := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || !strings.Contains(r.Header.Get("Authorization"), "Credential=WEB/") {
			t.Errorf("S3 got %s with %v", r.Method, r.Header)
		}
		fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
	}))
	defer s3.Close()
	clearAWS(t)
	t.Chdir(t.TempDir())
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s3.Certificate().Raw})
	for name, content := range map[string][]byte{"ca.pem": ca, "jwt": []byte("jwt")} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("AWS_ENDPOINT_URL_S3", s3.URL)
	t.Setenv("AWS_ENDPOINT_URL_STS", sts.URL)
	t.Setenv("AWS_REGION", "test")
	t.Setenv("AWS_ROLE_ARN", "role")
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "jwt")
	for bundle, want := range map[string]string{"ca.pem": "<nil>", "": "unknown authority", "jwt": "AWS_CA_BUNDLE: jwt has no certificate"} {
		t.Setenv("AWS_CA_BUNDLE", bundle)
		p, err := storageOf("s3://bucket")
		if err == nil {
			_, err = p.list(t.Context(), "s3://bucket/")
		}
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("with the bundle %q: %v", bundle, err)
		}
	}
}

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
	clearAWS(t)
	t.Setenv("AWS_ENDPOINT_URL", s3.URL)
	t.Setenv("AWS_REGION", "test")
	t.Setenv("AWS_PROFILE", "mistyped")
	p, err := storageOf("s3://bucket")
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
