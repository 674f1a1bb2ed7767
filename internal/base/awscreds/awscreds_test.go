package awscreds

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"
)

// mock clears the environment, and points STS and the instance's metadata at a server of the test.
func mock(t *testing.T) *httptest.Server {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	expires := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	role := `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"hidden","Token":"t","Expiration":%q}`
	answers := map[string]string{
		"/latest/api/token":                              "token",
		"/latest/meta-data/iam/security-credentials/":    "dsv",
		"/latest/meta-data/iam/security-credentials/dsv": fmt.Sprintf(role, "INSTANCE", expires),
		"/container": fmt.Sprintf(role, "CONTAINER", expires),
		"/": `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>` +
			`<Credentials><AccessKeyId>WEB</AccessKeyId><SecretAccessKey>hidden</SecretAccessKey><Expiration>` + expires +
			`</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, answers[r.URL.Path]) }))
	t.Cleanup(server.Close)
	home := t.TempDir()
	t.Chdir(home)
	t.Setenv("HOME", home)
	t.Setenv("AWS_ENDPOINT_URL_STS", server.URL)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", server.URL)
	return server
}

func TestSources(t *testing.T) {
	const keys = "aws_access_key_id = FILE\naws_secret_access_key = hidden\n"
	for name, c := range map[string]struct{ env, file, want string }{
		"variables first":       {"AWS_ACCESS_KEY_ID=ENV AWS_SECRET_ACCESS_KEY=hidden AWS_PROFILE=x", "", "key ENV"},
		"half of the variables": {"AWS_ACCESS_KEY_ID=ENV", "", "AWS_SECRET_ACCESS_KEY is not"},
		"default profile":       {"AWS_CONFIG_FILE=file", "[default]\n" + keys, "key FILE"},
		"named profile":         {"AWS_CONFIG_FILE=file AWS_PROFILE=a", "[profile a]\n" + keys, "key FILE"},
		"mistyped profile":      {"AWS_CONFIG_FILE=file AWS_PROFILE=b", "[profile a]\n" + keys, `"b" (AWS_PROFILE): it is in neither`},
		"line without a name":   {"AWS_SHARED_CREDENTIALS_FILE=file", "[default]\nhidden\n", "neither [PROFILE] nor NAME = VALUE"},
		"profile with a role":   {"AWS_CONFIG_FILE=file AWS_PROFILE=a", "[profile a]\nrole_arn = x", "role_arn is not supported"},
		"default with a role":   {"AWS_CONFIG_FILE=file", "[default]\nrole_arn = x", "role_arn is not supported"},
		"keys and a role":       {"AWS_CONFIG_FILE=file AWS_PROFILE=a", "[profile a]\nrole_arn = x\n" + keys, "role_arn is not supported"},
		"default with both":     {"AWS_SHARED_CREDENTIALS_FILE=file", "[default]\nrole_arn = x\n" + keys, "role_arn is not supported"},
		"a role of another":     {"AWS_CONFIG_FILE=file AWS_PROFILE=a.b", "[profile a]\nrole_arn = x\n[profile a.b]\n" + keys, "key FILE"},
		"default with a region": {"AWS_CONFIG_FILE=file", "[default]\nregion = x", "key INSTANCE"},
		"no SSO login":          {"AWS_CONFIG_FILE=file", "[default]\nsso_role_name=r\nsso_account_id=1\nsso_session=s", "aws sso login"},
		"only other profiles":   {"AWS_CONFIG_FILE=file", "[profile a]\n" + keys, "key INSTANCE"},
		"web identity":          {"AWS_WEB_IDENTITY_TOKEN_FILE=file AWS_ROLE_ARN=r", "jwt", "key WEB"},
		"no web token":          {"AWS_WEB_IDENTITY_TOKEN_FILE=gone AWS_ROLE_ARN=r", "", "open gone"},
		"container":             {"AWS_CONTAINER_CREDENTIALS_FULL_URI=MOCK/container", "", "key CONTAINER"},
		"instance":              {"", "", "key INSTANCE"},
		"instance without home": {"HOME=", "", "key INSTANCE"},
		"nothing":               {"AWS_EC2_METADATA_DISABLED=true", "", "set AWS_ACCESS_KEY_ID"},
	} {
		t.Run(name, func(t *testing.T) {
			server := mock(t)
			for _, variable := range strings.Fields(c.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, strings.Replace(value, "MOCK", server.URL, 1))
			}
			if err := os.WriteFile("file", []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
			got := fmt.Sprint(new(Source).Get(t.Context()))
			if !strings.Contains(got, c.want) || strings.Contains(got, "hidden") {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestCredentialsOutlastAFailedRenewal(t *testing.T) {
	server := mock(t)
	var s Source
	first, err := s.Get(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	server.Close()
	s.renewAt = time.Now()
	if again, err := s.Get(t.Context()); again != first {
		t.Errorf("before they expire: %v, %v", again, err)
	}
	s.expires = time.Now()
	if _, err := s.Get(t.Context()); err == nil {
		t.Error("expired credentials are returned")
	}
}

// This test only computes addresses, and dials none.
func TestAmazonS3IsNotTakenForSTS(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL_STS", "")
	for shared, servesSTS := range map[string]bool{
		"https://s3.amazonaws.com":                     false,
		"https://s3-fips.us-east-1.amazonaws.com:443/": false,
		"https://s3.cn-north-1.amazonaws.com.cn":       false,
		"https://s3-own.eu-west-1.elb.amazonaws.com":   true,
		"https://s3.example.com":                       true,
	} {
		t.Setenv("AWS_ENDPOINT_URL", shared)
		if got := stsEndpoint(); (got == shared) != servesSTS {
			t.Errorf("with %s, STS is at %q", shared, got)
		}
	}
}
