package commitlog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/aws"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/awscreds"
)

// The SASL mechanisms of Login.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
	AWSMSKIAM   = "AWS_MSK_IAM"
)

// credentialsTimeout bounds the wait for a token or for AWS credentials.
const credentialsTimeout = 5 * time.Second

// errNoCredentials means that a login has failed before anything was sent to the broker.
var errNoCredentials = errors.New("no credentials for the login")

// Login is who logs in to the brokers by SASL, and how. Use it with TLS only. Credentials are fetched at each login,
// which is at each new connection and whenever a broker ends a session.
type Login struct {
	Mechanism string // "" is no login
	From      string // where the password or the token comes from, for errors

	// For PLAIN and SCRAM.
	User     string
	Password func() (dsv.Secret, error) // its result is wiped after the login

	// For OAUTHBEARER.
	Token      func(context.Context) (string, error)
	Extensions map[string]string

	// For AWS_MSK_IAM.
	AWS *awscreds.Source
}

// String describes the login, without any secret.
func (l Login) String() string {
	switch l.Mechanism {
	case OAuthBearer:
		return "the login with OAUTHBEARER and the token from " + l.From
	case AWSMSKIAM:
		return "the login with AWS_MSK_IAM, which needs the IAM action kafka-cluster:Connect"
	}
	return fmt.Sprintf("the login of user %s with %s and the password in %s", l.User, l.Mechanism, l.From)
}

func (l Login) mechanism() sasl.Mechanism {
	switch l.Mechanism {
	case Plain:
		return plain.Plain(l.plainAuth)
	case ScramSHA256:
		return scram.Sha256(l.scramAuth)
	case OAuthBearer:
		return bearer{remoteCredentials{oauth.Oauth(l.bearerAuth)}}
	case AWSMSKIAM:
		return remoteCredentials{aws.ManagedStreamingIAM(l.awsAuth)}
	}
	return scram.Sha512(l.scramAuth)
}

func (l Login) scramAuth(context.Context) (scram.Auth, error) {
	password, err := l.Password()
	defer password.Wipe()
	return scram.Auth{User: l.User, Pass: string(password.Reveal())}, err
}

func (l Login) plainAuth(ctx context.Context) (plain.Auth, error) {
	auth, err := l.scramAuth(ctx)
	return plain.Auth{User: auth.User, Pass: auth.Pass}, err
}

func (l Login) bearerAuth(ctx context.Context) (oauth.Auth, error) {
	token, err := l.Token(ctx)
	return oauth.Auth{Token: token, Extensions: l.Extensions}, err
}

func (l Login) awsAuth(ctx context.Context) (aws.Auth, error) {
	c, err := l.AWS.Get(ctx)
	auth := aws.Auth{AccessKey: c.AccessKeyID, SecretKey: c.SecretAccessKey, SessionToken: c.SessionToken, UserAgent: "dsv"}
	return auth, err
}

// remoteCredentials is a mechanism whose credentials may come from another server. It bounds the wait for them.
type remoteCredentials struct{ sasl.Mechanism }

func (m remoteCredentials) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, credentialsTimeout)
	defer cancel()
	session, first, err := m.Mechanism.Authenticate(ctx, host)
	if err != nil {
		// The cause is not wrapped, since the client library would take a network error for the broker's.
		return nil, nil, fmt.Errorf("%w with %s: %v", errNoCredentials, m.Name(), err)
	}
	return session, first, nil
}

// bearer is OAUTHBEARER. A broker refuses a token with a challenge (RFC 7628, section 3.2.2), which the client
// library would report as unexpected data.
type bearer struct{ sasl.Mechanism }

func (m bearer) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, first, err := m.Mechanism.Authenticate(ctx, host)
	return m, first, err
}

func (bearer) Challenge(refusal []byte) (done bool, _ []byte, _ error) {
	if len(refusal) > 0 {
		return false, nil, fmt.Errorf("%w The broker says %#.200q: check the token's audience, issuer and expiry",
			kerr.SaslAuthenticationFailed, refusal)
	}
	return true, nil, nil
}
