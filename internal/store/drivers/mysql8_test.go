package drivers_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/tests/kit/servers"
)

func TestMySQL8(t *testing.T) {
	t.Parallel()
	server := servers.NewMySQL8(t)
	t.Run("OwnCertificate", func(t *testing.T) { testOwnCertificate(t, *server) })
	testServer(t, server)
}

// Stores and rotation take MySQL's own certificate only if they are told to, and then only from its CA.
func testOwnCertificate(t *testing.T, server servers.Server) {
	ownCA := server.Config.CA
	otherCA := filepath.Join(filepath.Dir(server.Config.PasswordFile), "ca.crt")
	for _, c := range []struct{ ca, verify, want string }{
		{ownCA, "ca", "<nil>"},
		{ownCA, "", "signs for this server alone"},
		{otherCA, "ca", "unknown authority"},
	} {
		server.Config.CA = c.ca
		server.Config.Verify = c.verify
		at := newSite(t, &server)
		db, err := at.tryConnect(t)
		if err == nil {
			err = db.Close()
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("a store with %v: %v", c, err)
		}
		if err := connectAsRotation(t, at); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("rotation with %v: %v", c, err)
		}
	}
}

func connectAsRotation(t *testing.T, at *site) error {
	keys := target.Server{Addresses: at.client.Addresses, CA: at.server.Config.CA, Verify: at.server.Config.Verify}
	must(t, keys.Complete("", 0))
	return keys.Each(func(address string) (err error) {
		config := mysql.NewConfig()
		config.Addr = address
		config.User = at.client.User
		config.Passwd, err = at.client.ReadPassword()
		must(t, err)
		config.TLS, err = keys.TLSFor(address)
		must(t, err)
		connector, err := mysql.NewConnector(config)
		must(t, err)
		conn, err := connector.Connect(t.Context())
		if err != nil {
			return err
		}
		return conn.Close()
	})
}
