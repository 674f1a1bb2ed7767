package commitlog

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/dsvault/dsv"
)

// The SASL mechanisms of Login.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// Login is who logs in to the brokers by SASL, and how. Use it with TLS only.
type Login struct {
	Mechanism string
	User      string
	Password  func() (dsv.Secret, error) // asked for at each login, and wiped after it
	From      string                     // the file of the password, for errors
}

func (l Login) mechanism() sasl.Mechanism {
	password := func() (string, error) {
		p, err := l.Password()
		defer p.Wipe()
		return string(p.Reveal()), err
	}
	if l.Mechanism == Plain {
		return plain.Plain(func(context.Context) (plain.Auth, error) {
			p, err := password()
			return plain.Auth{User: l.User, Pass: p}, err
		})
	}
	auth := func(context.Context) (scram.Auth, error) {
		p, err := password()
		return scram.Auth{User: l.User, Pass: p}, err
	}
	if l.Mechanism == ScramSHA256 {
		return scram.Sha256(auth)
	}
	return scram.Sha512(auth)
}

// loginRefused reports whether err is the brokers' refusal of a login.
func loginRefused(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism)
}

// notAllowed is the error for rights that no ACL gives, each with its topic.
func notAllowed(rights ...string) error {
	return fmt.Errorf("%w: no ACL allows %s; docs/OPERATIONS.md lists what DSV needs", ErrRefused, strings.Join(rights, ", nor "))
}
