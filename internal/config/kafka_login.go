package config

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/awscreds"
	"github.com/dsvault/dsv/internal/base/bearer"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
)

// OAuthConfig says where the tokens for OAUTHBEARER come from: from TokenURL, or from TokenFile.
type OAuthConfig struct {
	// The provider's token endpoint. `user` and `password_file` are then the client's ID and secret.
	TokenURL string `yaml:"token_url,omitempty"`
	// Scopes to request.
	Scopes []string `yaml:"scopes,omitempty"`
	// Audience to request.
	Audience string `yaml:"audience,omitempty"`
	// File with a token that another program renews, in place of `token_url`. It is read at each login.
	TokenFile string `yaml:"token_file,omitempty"`
	// SASL extensions, each as NAME=VALUE.
	Extensions []string `yaml:"extensions,omitempty"`
}

func (k *KafkaConfig) checkLogin(f *Faults) {
	if k.Mechanism != "" {
		oneOf(f, "log.kafka.mechanism", k.Mechanism,
			commitlog.ScramSHA512, commitlog.ScramSHA256, commitlog.Plain, commitlog.OAuthBearer, commitlog.AWSMSKIAM)
	}
	o := k.OAuth
	hasOAuth := cmp.Or(o.TokenURL, o.TokenFile, o.Audience) != "" || len(o.Scopes)+len(o.Extensions) > 0
	if k.Mechanism == commitlog.OAuthBearer {
		o.check(f)
	} else if hasOAuth {
		f.Add("log.kafka.mechanism", "must be OAUTHBEARER: log.kafka.oauth needs it")
	}
	switch {
	case k.Mechanism == commitlog.AWSMSKIAM:
		k.refuseUser(f, "AWS_MSK_IAM takes the AWS credentials of the process")
	case o.TokenFile != "":
		k.refuseUser(f, "the token in log.kafka.oauth.token_file says who logs in")
	default:
		checkDependencies(f, []dependency{
			{"user", k.User, "mechanism", k.Mechanism},
			{"user", k.User, "password_file", k.PasswordFile},
			{"mechanism", k.Mechanism, "user", k.User},
			{"password_file", k.PasswordFile, "user", k.User},
		})
	}
}

func (k *KafkaConfig) refuseUser(f *Faults, why string) {
	if k.User != "" {
		f.Add("log.kafka.user", "must be left out: %s", why)
	}
	if k.PasswordFile != "" {
		f.Add("log.kafka.password_file", "must be left out: %s", why)
	}
}

// saslExtension is the form that RFC 7628 allows, without line breaks.
var saslExtension = regexp.MustCompile(`^[A-Za-z]+=[ -~]+$`)

func (o OAuthConfig) check(f *Faults) {
	switch {
	case (o.TokenURL == "") == (o.TokenFile == ""):
		f.Add("log.kafka.oauth", "must have either token_url or token_file")
	case o.TokenURL != "":
		checkProviderURL(f, "log.kafka.oauth.token_url", o.TokenURL)
	case !strings.HasPrefix(o.TokenFile, "/"):
		f.Add("log.kafka.oauth.token_file", "%q must be an absolute path: each machine has a file of its own", o.TokenFile)
	case o.Audience != "" || len(o.Scopes) > 0:
		f.Add("log.kafka.oauth", "has scopes or an audience, which only token_url uses")
	}
	for _, extension := range o.Extensions {
		if !saslExtension.MatchString(extension) || strings.HasPrefix(extension, "auth=") {
			f.Add("log.kafka.oauth.extensions", "%q must be NAME=VALUE in ASCII, with a NAME of letters other than auth", extension)
		}
	}
}

// login returns how to log in to the brokers. It reads no file and asks no server yet.
func (k *KafkaConfig) login() commitlog.Login {
	passwordFile, o := k.PasswordFile, k.OAuth
	login := commitlog.Login{
		Mechanism:  k.Mechanism,
		From:       cmp.Or(o.TokenURL, o.TokenFile, passwordFile),
		User:       k.User,
		Password:   func() (dsv.Secret, error) { return identity.ReadPasswordFile(passwordFile) },
		Extensions: map[string]string{},
	}
	for _, extension := range o.Extensions {
		name, value, _ := strings.Cut(extension, "=")
		login.Extensions[name] = value
	}
	switch {
	case k.Mechanism == commitlog.AWSMSKIAM:
		login.AWS = new(awscreds.Source)
	case o.TokenFile != "":
		file := &bearer.File{Path: o.TokenFile}
		login.Token = func(context.Context) (string, error) { return file.Read() }
	case o.TokenURL != "":
		client := &bearer.Client{
			TokenURL: o.TokenURL,
			ID:       k.User,
			Secret:   login.Password,
			Scopes:   o.Scopes,
			Audience: o.Audience,
			CAFile:   k.CA,
		}
		login.Token = client.Token
	}
	return login
}
