package target

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
)

// LockTimeout is how long a server lets a silent worker keep the lock on a user. It then ends that connection.
const LockTimeout = 5 * time.Second

// The values of the key verify.
const (
	verifyFull = "full"
	verifyCA   = "ca"
)

// Server has the keys of a rotation file that say how to reach a database.
type Server struct {
	Addresses  []string `yaml:"addresses"`
	TLS        *bool    `yaml:"tls"` // nil is true
	CA         string   `yaml:"ca"`
	Cert       string   `yaml:"cert"`
	Key        string   `yaml:"key"`
	ServerName string   `yaml:"server_name"`
	Verify     string   `yaml:"verify"` // "" is verifyFull
}

// Complete checks the keys, gives each address a port, and makes the names of files relative to dir.
// Like all checks of keys, it returns a *dsv.Error whose Field is the key.
func (s *Server) Complete(dir string, defaultPort int) error {
	switch {
	case len(s.Addresses) == 0:
		return dsv.Invalid("addresses", "is missing: give a list like [db.example.com]")
	case (s.Cert == "") != (s.Key == ""):
		return dsv.Invalid("cert", "and key go together: give both or neither")
	case s.IsPlaintext() && s.CA+s.Cert+s.ServerName != "":
		return dsv.Invalid("tls", "is false, so ca, cert, key and server_name have no effect: remove them")
	case !slices.Contains([]string{"", verifyFull, verifyCA}, s.Verify):
		return dsv.Invalid("verify", "must be full or ca")
	case s.IsPlaintext() && s.Verify != "":
		return dsv.Invalid("verify", "has no effect while tls is false: remove one of them")
	case s.Verify == verifyCA && s.CA == "":
		return dsv.Invalid("verify", `is ca, so any public certificate would pass: name the server's own CA in "ca"`)
	}
	for i, address := range s.Addresses {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			host = strings.Trim(address, "[]")
			port = strconv.Itoa(defaultPort)
		}
		number, err := strconv.ParseUint(port, 10, 16)
		isName := host != "" && !strings.ContainsAny(host, ":/@, \t\n")
		if err != nil || number == 0 || !isName && net.ParseIP(host) == nil {
			return dsv.Invalid(fmt.Sprintf("addresses[%d]", i), "must be HOST or HOST:PORT")
		}
		s.Addresses[i] = net.JoinHostPort(host, strconv.FormatUint(number, 10))
	}
	for _, file := range []*string{&s.CA, &s.Cert, &s.Key} {
		*file = InDir(dir, *file)
	}
	return nil
}

// InDir resolves a file name in a rotation file against dir, the directory of that file.
func InDir(dir, name string) string {
	if name == "" || filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir, name)
}

// IsPlaintext reports whether connections go without TLS.
func (s *Server) IsPlaintext() bool { return s.TLS != nil && !*s.TLS }

// Endpoints implements a part of Database.
func (s *Server) Endpoints() []string { return s.Addresses }

// Each calls do for one address after the other, and names the address in the first error.
func (s *Server) Each(do func(address string) error) error {
	for _, address := range s.Addresses {
		if err := do(address); err != nil {
			return WrapAddress(address, err)
		}
	}
	return nil
}

// WrapAddress adds an address to an error. It returns nil for nil.
func WrapAddress(address string, err error) error {
	if err == nil {
		return nil
	}
	if _, wrongName := errors.AsType[x509.HostnameError](err); wrongName {
		return fmt.Errorf("%s: %w. Set server_name, or verify: ca if the CA signs for this server alone", address, err)
	}
	return fmt.Errorf("%s: %w", address, err)
}

// TLSFor returns the settings of a connection to an address, or nil for one without TLS.
func (s *Server) TLSFor(address string) (*tls.Config, error) {
	if s.IsPlaintext() {
		return nil, nil
	}
	config := &tls.Config{ServerName: s.ServerName, MinVersion: tls.VersionTLS12}
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address)
	}
	if s.CA != "" {
		text, err := textfile.Read(s.CA)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(textfile.PEM(text)) {
			return nil, fmt.Errorf("%s has no certificate in PEM", s.CA)
		}
		if s.Verify == verifyCA {
			config.InsecureSkipVerify = true // VerifyConnection checks the chain.
			config.VerifyConnection = signedBy(config.RootCAs)
		}
	}
	if s.Cert != "" {
		pair, err := tls.LoadX509KeyPair(s.Cert, s.Key)
		if err != nil {
			return nil, fmt.Errorf("%s and %s: %w", s.Cert, s.Key, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// signedBy returns a check of a server's chain that ignores its names.
func signedBy(roots *x509.CertPool) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
		for _, cert := range state.PeerCertificates[1:] { // A client's handshake fails earlier if there is none.
			options.Intermediates.AddCert(cert)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}

// SQL has the keys that all SQL databases share. Changes go to the first address that leads to the primary.
type SQL struct {
	Server   `yaml:",inline"`
	Database string   `yaml:"database"`
	Pair     []string `yaml:"users"`
	Role     string   `yaml:"role"` // has the rights of both users
	// SendPassword is for servers that refuse a hash.
	SendPassword bool `yaml:"send_password"`
}

// Complete is like Server.Complete, and also checks the SQL keys. The database accepts names of up to maxLen bytes.
func (s *SQL) Complete(dir string, defaultPort, maxLen int) error {
	switch {
	case len(s.Pair) != 2 || s.Pair[0] == s.Pair[1]:
		return dsv.Invalid("users", "must name two users who take turns, like [app_a, app_b]")
	case s.SendPassword && s.IsPlaintext():
		return dsv.Invalid("send_password", "needs verified TLS, and tls is false: remove one of them")
	case slices.Contains(s.Pair, s.Role):
		return dsv.Invalid("role", "is one of the users: name a third role, which has the rights of both")
	}
	for _, name := range [][2]string{{"users[0]", s.Pair[0]}, {"users[1]", s.Pair[1]}, {"role", s.Role}} {
		if err := CheckName(name[0], name[1], maxLen); err != nil {
			return err
		}
	}
	return s.Server.Complete(dir, defaultPort)
}

// Users implements a part of Target.
func (s *SQL) Users() []string { return s.Pair }

// Other returns the other user of the pair.
func (s *SQL) Other(user string) string { return s.Pair[(slices.Index(s.Pair, user)+1)%2] }

// SendsPassword reports whether statements have passwords in the place of hashes.
func (s *SQL) SendsPassword() bool { return s.SendPassword }

// CheckName refuses a name that a server would cut short, or that a printed statement could not show.
func CheckName(key, name string, maxLen int) error {
	switch {
	case name == "":
		return dsv.Invalid(key, "is missing")
	case len(name) > maxLen:
		return dsv.Invalid(key, fmt.Sprintf("is longer than %d bytes", maxLen))
	case strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return dsv.Invalid(key, "has a character that cannot be printed")
	}
	return nil
}
