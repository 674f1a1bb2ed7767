package commitlog_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/awscreds"
	"github.com/dsvault/dsv/internal/commitlog"
)

// loginWorld has a broker that knows one mechanism, and lets authenticate answer the client's first message.
func loginWorld(t *testing.T, mechanism string, authenticate func(first []byte, resp *kmsg.SASLAuthenticateResponse)) *world {
	w := embedded(t, commitlog.BrokerConfig{Memory: true})
	w.broker.Fake().Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		w.broker.Fake().KeepControl()
		switch req := req.(type) {
		case *kmsg.SASLHandshakeRequest:
			resp := &kmsg.SASLHandshakeResponse{Version: req.Version}
			if req.Mechanism != mechanism {
				resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
			}
			return resp, nil, true
		case *kmsg.SASLAuthenticateRequest:
			resp := &kmsg.SASLAuthenticateResponse{Version: req.Version}
			authenticate(req.SASLAuthBytes, resp)
			return resp, nil, true
		}
		return nil, nil, false
	})
	return w
}

// initFails expects Init to fail before its time is up.
func (w *world) initFails(kind error, words string) {
	w.t.Helper()
	limited := ctx(w.t)
	err := commitlog.Init(limited, w.cfg)
	if !errors.Is(err, kind) || !strings.Contains(err.Error(), words) || limited.Err() != nil {
		w.t.Errorf("got %v, want %q at once", err, words)
	}
}

func (w *world) works() {
	w.t.Helper()
	if err := commitlog.Init(ctx(w.t), w.cfg); err != nil {
		w.t.Fatal(err)
	}
	n := w.start()
	n.append(0, "logged in")
	n.waitCount(0, 1)
}

func TestOAuthBearer(t *testing.T) {
	t.Parallel()
	w := loginWorld(t, "OAUTHBEARER", func(first []byte, resp *kmsg.SASLAuthenticateResponse) {
		if string(first) != "n,,\x01auth=Bearer good\x01logicalCluster=lkc-1\x01\x01" {
			resp.SASLAuthBytes = []byte(`{"status":"invalid_token"}`)
		}
	})
	use := func(token string, err error) {
		w.cfg.Login = commitlog.Login{
			Mechanism:  commitlog.OAuthBearer,
			Extensions: map[string]string{"logicalCluster": "lkc-1"},
			Token:      func(context.Context) (string, error) { return token, err },
		}
	}
	use("", errors.New("the provider is down"))
	w.initFails(commitlog.ErrUnreachable, "no credentials for the login with OAUTHBEARER: the provider is down")
	use("expired", nil)
	w.initFails(commitlog.ErrRefused, "invalid_token")
	use("good", nil)
	w.works()
}

func TestAWSMSKIAM(t *testing.T) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	t.Setenv("AWS_REGION", "eu-west-1")
	w := loginWorld(t, "AWS_MSK_IAM", func(first []byte, resp *kmsg.SASLAuthenticateResponse) {
		var fields map[string]string
		resp.SASLAuthBytes = []byte(`{"version":"2020_10_22"}`)
		if json.Unmarshal(first, &fields) != nil || fields["x-amz-signature"] != connectSignature(fields) {
			resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
			resp.ErrorMessage = new("Access denied")
		}
	})
	use := func(id, secret, session string) {
		t.Setenv("AWS_ACCESS_KEY_ID", id)
		t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
		t.Setenv("AWS_SESSION_TOKEN", session)
		w.cfg.Login = commitlog.Login{Mechanism: commitlog.AWSMSKIAM, AWS: new(awscreds.Source)}
	}
	use("", "", "")
	w.initFails(commitlog.ErrUnreachable, "no credentials for the login with AWS_MSK_IAM")
	use("id", "wrong", "session")
	w.initFails(commitlog.ErrRefused, "Access denied")
	use("id", "secret", "session")
	w.works()
}

// connectSignature is the Signature Version 4 of a login with the credentials "id", "secret" and "session".
func connectSignature(fields map[string]string) string {
	day, _, _ := strings.Cut(fields["x-amz-date"], "T")
	scope := day + "/eu-west-1/kafka-cluster/aws4_request"
	query := url.Values{
		"Action":               {"kafka-cluster:Connect"},
		"X-Amz-Algorithm":      {"AWS4-HMAC-SHA256"},
		"X-Amz-Credential":     {"id/" + scope},
		"X-Amz-Date":           {fields["x-amz-date"]},
		"X-Amz-Expires":        {fields["x-amz-expires"]},
		"X-Amz-Security-Token": {"session"},
		"X-Amz-SignedHeaders":  {"host"},
	}
	request := fmt.Appendf(nil, "GET\n/\n%s\nhost:127.0.0.1\n\nhost\n%x", query.Encode(), sha256.Sum256(nil))
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", fields["x-amz-date"], scope, sha256.Sum256(request))
	key := []byte("AWS4secret")
	for _, part := range append(strings.Split(scope, "/"), toSign) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return hex.EncodeToString(key)
}
