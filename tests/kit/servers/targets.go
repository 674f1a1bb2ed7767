package servers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/dsvault/dsv/internal/dev"
)

// Targets are the servers whose passwords rotate, by their keys in a rotation file.
var Targets = []string{"postgres", "mysql", "mariadb", "redis", "valkey"}

// adminFunc runs statements at one address. Without any, it only logs in.
type adminFunc func(ctx context.Context, address, statements string) error

// NewTarget starts one of Targets, or MySQL 8 for the name mysql8. It ends with the test, which is skipped unless
// DSV_TEST_ROTATION lists the name.
// A SQL server has the database dsv, and logs every statement. Redis and Valkey have a primary and a replica.
func NewTarget(tb testing.TB, name string) *Server {
	tb.Helper()
	if !slices.Contains(strings.Fields(os.Getenv("DSV_TEST_ROTATION")), name) {
		tb.Skip("this needs a server: run make test-rotation SERVERS=" + name)
	}
	setUps := map[string]func(*Server) error{
		"postgres": (*Server).setUpPostgresTarget,
		"mysql":    (*Server).setUpMySQLTarget,
		"mysql8":   (*Server).setUpMySQLTarget,
		"mariadb":  (*Server).setUpMariaDBTarget,
		"redis":    (*Server).setUpRedisTarget,
		"valkey":   (*Server).setUpRedisTarget,
	}
	s, err := start(tb.Context(), name, "", setUps[name])
	return s.owned(tb, err)
}

// ExecAsAdmin runs statements as the admin of a target, at each of its addresses.
func (s *Server) ExecAsAdmin(ctx context.Context, statements string) error {
	for _, address := range s.Config.Addresses {
		if err := s.admin(ctx, address, statements); err != nil {
			return err
		}
	}
	return nil
}

// Psql returns a command line that reaches the database of a PostgreSQL target as its admin.
func (s *Server) Psql() []string {
	_, port, _ := net.SplitHostPort(s.Config.Addresses[0])
	return []string{program("psql"), "-X", "-v", "ON_ERROR_STOP=1", "-h", s.dir, "-p", port, "-U", "postgres", "dsv"}
}

func (s *Server) setUpPostgresTarget() error {
	s.Flags = []string{"-k", s.dir, "--log_statement=all", "--fsync=off"}
	s.admin = func(_ context.Context, _, statements string) error { return s.run(statements, s.Psql()...) }
	if err := s.setUpPostgres(); err != nil {
		return err
	}
	return errors.Join(
		s.run("CREATE USER postgres SUPERUSER\n", "postgres", "--single", "-F", "-D", "data", "postgres"),
		s.write("data/pg_hba.conf", []byte("local all postgres trust\nlocal replication postgres trust\nhostssl all all 127.0.0.1/32 scram-sha-256\n")),
	)
}

// useMySQLAdmin has each start of the server create the admin user.
func (s *Server) useMySQLAdmin() error {
	s.Flags = []string{"--general-log", "--general-log-file=" + s.path("log")}
	s.admin = func(ctx context.Context, address, statements string) error {
		config := mysql.NewConfig()
		config.User = "admin"
		config.Passwd = s.password
		config.Addr = address
		config.MultiStatements = true
		config.Logger = &mysql.NopLogger{}
		connector, err := mysql.NewConnector(config)
		if err != nil {
			return err
		}
		db := sql.OpenDB(connector)
		defer db.Close()
		_, err = db.ExecContext(ctx, statements+"DO 1")
		return err
	}
	statements := fmt.Appendf(nil, "CREATE DATABASE IF NOT EXISTS dsv;\n"+
		"CREATE USER IF NOT EXISTS admin IDENTIFIED BY '%s';\nGRANT ALL ON *.* TO admin WITH GRANT OPTION;\n", s.password)
	return errors.Join(s.write("init.sql", statements), s.write("log", nil))
}

func (s *Server) setUpMariaDBTarget() error {
	err := errors.Join(s.setUpMariaDB(), s.useMySQLAdmin())
	s.Flags = append(s.Flags, "--plugin-dir="+unpacked+"/usr/lib/mysql/plugin")
	return err
}

func (s *Server) setUpMySQLTarget() error {
	ports, err := dev.FreePorts(1)
	if err != nil {
		return err
	}
	server := []string{s.Config.Driver + "-server/bin/mysqld", "--no-defaults", "--datadir=" + s.path("data")}
	s.addMember(ports[0], slices.Concat(server, []string{"--bind-address=" + loopback, "--port=" + strconv.Itoa(ports[0]),
		"--socket=socket", "--mysqlx=OFF", "--skip-name-resolve", "--init-file=" + s.path("init.sql"),
		"--ssl-cert=" + s.path("tls.crt"), "--ssl-key=" + s.path("tls.key")})...)
	return errors.Join(s.useMySQLAdmin(), s.run("", append(server, "--initialize-insecure")...))
}

// setUpRedisTarget has the primary save its users in an ACL file, and the replica in its configuration file.
func (s *Server) setUpRedisTarget() error {
	ports, err := dev.FreePorts(2)
	if err != nil {
		return err
	}
	name := s.Config.Driver
	bin := name + "-server/bin/" + name
	s.Config.PasswordFile = s.path("password")
	s.admin = func(_ context.Context, address, statements string) error {
		_, port, _ := net.SplitHostPort(address)
		cli := s.command(bin+"-cli", "-h", loopback, "-p", port, "--tls", "--cacert", s.Config.CA, "--no-raw")
		cli.Env = append(cli.Env, "REDISCLI_AUTH="+s.password)
		cli.Stdin = strings.NewReader(statements + "PING\n")
		out, err := cli.CombinedOutput()
		if err != nil || strings.Contains(string(out), "(error)") || !strings.Contains(string(out), "PONG") {
			return errors.Join(err, errors.New(string(out)))
		}
		return nil
	}
	admin := "user default on >" + s.password + " ~* &* +@all\n"
	own := []string{
		"aclfile users.acl\n",
		fmt.Sprintf("replicaof %s %d\ntls-replication yes\nmasterauth %s\n%s", loopback, ports[0], s.password, admin),
	}
	errs := []error{os.Mkdir(s.path("data"), 0o700), giveAway(s.path("data")), s.write("data/users.acl", []byte(admin))}
	for i, port := range ports {
		file := fmt.Sprintf("data/%d.conf", i)
		errs = append(errs, s.write(file, fmt.Appendf(nil,
			"dir %s\ndbfilename %d.rdb\nbind %s\nport 0\ntls-port %d\ntls-cert-file %s\ntls-key-file %s\ntls-ca-cert-file %s\ntls-auth-clients no\n%s",
			s.path("data"), i, loopback, port, s.path("tls.crt"), s.path("tls.key"), s.Config.CA, own[i])))
		s.addMember(port, bin+"-server", s.path(file))
	}
	return errors.Join(errs...)
}
