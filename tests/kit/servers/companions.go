package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/dev"
)

// companion starts a server with the certificate and the password of s. It ends with the test.
func (s *Server) companion(tb testing.TB, setUp func(c *Server, port int) error) *Server {
	tb.Helper()
	c, err := start(tb.Context(), s.Config.Driver, "", func(c *Server) error {
		ports, err := dev.FreePorts(1)
		if err != nil {
			return err
		}
		if err := exec.Command("cp", "-a", s.path("ca.crt"), s.path("tls.crt"), s.path("tls.key"), c.dir).Run(); err != nil {
			return err
		}
		return setUp(c, ports[0])
	})
	return c.owned(tb, err)
}

func (s *Server) port() string {
	_, port, _ := net.SplitHostPort(s.Config.Addresses[0])
	return port
}

// NewStandby starts a replica of a PostgreSQL target.
func (s *Server) NewStandby(tb testing.TB) *Server {
	return s.companion(tb, func(c *Server, port int) error {
		c.addMember(port, slices.Concat(s.members[0].args, []string{"-p", strconv.Itoa(port), "-k", c.dir, "--fsync=off"})...)
		c.admin = func(_ context.Context, _, statements string) error { return c.run(statements, c.Psql()...) }
		return c.run("", "pg_basebackup", "-h", s.dir, "-p", s.port(), "-U", "postgres", "-D", "data", "-RN", "-c", "fast")
	})
}

// NewPgBouncer starts a pool of transactions before a PostgreSQL target, which it asks for passwords.
func (s *Server) NewPgBouncer(tb testing.TB) *Server {
	return s.companion(tb, func(c *Server, port int) error {
		c.addMember(port, "pgbouncer", "pgbouncer.ini")
		c.admin = func(context.Context, string, string) error {
			if !strings.Contains(c.Log(), "process up") {
				return errors.New("it is not up")
			}
			return nil
		}
		return errors.Join(
			s.ExecAsAdmin(tb.Context(), "CREATE USER pooler SUPERUSER PASSWORD '"+s.password+"';"),
			c.write("users.txt", fmt.Appendf(nil, "%q %q\n", "pooler", s.password)),
			c.write("pgbouncer.ini", fmt.Appendf(nil, `[databases]
dsv = host=%[1]s port=%[2]s
[pgbouncer]
listen_addr = %[1]s
listen_port = %[3]d
unix_socket_dir =
pool_mode = transaction
auth_type = scram-sha-256
auth_file = users.txt
auth_user = pooler
server_tls_sslmode = require
client_tls_sslmode = require
client_tls_cert_file = tls.crt
client_tls_key_file = tls.key
`, loopback, s.port(), port)))
	})
}

// NewCopy starts a read-only server with the present data of a MySQL or MariaDB target. It gets no later change.
func (s *Server) NewCopy(tb testing.TB) *Server {
	return s.companion(tb, func(c *Server, port int) error {
		c.addMember(port, slices.Concat(s.members[0].args, []string{"--port=" + strconv.Itoa(port), "--datadir=" + c.path("data"), "--read-only"})...)
		c.admin = s.admin
		if err := s.Backup(tb.Context()); err != nil {
			return err
		}
		return c.run("", "mv", s.path("backup"), "data")
	})
}

// NewRedis starts another server like a Redis or Valkey target, without an aclfile and with some flags.
func (s *Server) NewRedis(tb testing.TB, flags ...string) *Server {
	return s.companion(tb, func(c *Server, port int) error {
		c.addMember(port, append([]string{s.members[0].args[0], c.path("redis.conf")}, flags...)...)
		c.admin = s.admin
		c.Config.PasswordFile = s.Config.PasswordFile
		return c.write("redis.conf", fmt.Appendf(nil, "bind %s\nport 0\ntls-port %d\ntls-cert-file tls.crt\ntls-key-file tls.key\n"+
			"tls-ca-cert-file ca.crt\ntls-auth-clients no\nrequirepass %s\n", loopback, port, s.password))
	})
}

// UseEmptyACLFile restarts a server of NewRedis with an aclfile that has no users, and returns that file's path.
func (s *Server) UseEmptyACLFile(tb testing.TB) string {
	tb.Helper()
	s.Kill()
	file := s.path("users.acl")
	s.Flags = append(s.Flags, "--aclfile", file)
	settings, err := os.ReadFile(s.path("redis.conf"))
	settings = regexp.MustCompile(`(?m)^user .*\n`).ReplaceAll(settings, nil) // A server takes its users from one file only.
	if err := errors.Join(err, s.write("redis.conf", settings), s.write("users.acl", nil), s.Resume(tb.Context())); err != nil {
		tb.Fatal(err)
	}
	return file
}
