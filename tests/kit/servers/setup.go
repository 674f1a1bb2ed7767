package servers

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/dsvault/dsv/internal/dev"
)

// Each server is set up as docs/install/stores.md says, with no more rights for its user.

func address(port int) string { return net.JoinHostPort(loopback, strconv.Itoa(port)) }

func (s *Server) setUpEtcd() error {
	const members = 3
	ports, err := dev.FreePorts(2 * members)
	if err != nil {
		return err
	}
	var peers []string
	for i := range members {
		peers = append(peers, fmt.Sprintf("m%d=http://%s", i, address(ports[members+i])))
	}
	for i := range members {
		name, peer, _ := strings.Cut(peers[i], "=")
		client := "https://" + address(ports[i])
		s.addMember(ports[i], "etcd", "--name="+name, "--data-dir=data/"+name,
			"--listen-client-urls="+client, "--advertise-client-urls="+client,
			"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster="+strings.Join(peers, ","),
			"--cert-file=tls.crt", "--key-file=tls.key", "--trusted-ca-file=ca.crt", "--client-cert-auth",
			"--max-txn-ops=50000", "--max-request-bytes=10485760", "--auto-compaction-retention=1h")
	}
	s.Config.Cert = s.path("tls.crt")
	s.Config.Key = s.path("tls.key")
	return s.run("", "etcd", "--version")
}

func (s *Server) useLogin() {
	s.Config.Database = "dsv"
	s.Config.User = "dsv"
	s.Config.PasswordFile = s.path("password")
}

func (s *Server) setUpPostgres() error {
	ports, err := dev.FreePorts(1)
	if err != nil {
		return err
	}
	s.useLogin()
	s.addMember(ports[0], "postgres", "-D", "data", "-h", loopback, "-p", strconv.Itoa(ports[0]), "-k", "",
		"--ssl=on", "--ssl_cert_file="+s.path("tls.crt"), "--ssl_key_file="+s.path("tls.key"),
		"--max_connections=200", "--dynamic_shared_memory_type=mmap")
	if err := s.run("", "initdb", "-D", "data", "--no-sync", "--no-locale"); err != nil {
		return err
	}
	statements := fmt.Sprintf("CREATE USER dsv PASSWORD '%s'\nCREATE DATABASE dsv\nGRANT CREATE ON DATABASE dsv TO dsv\n",
		s.password)
	return errors.Join(
		s.run(statements, "postgres", "--single", "-F", "-D", "data", "postgres"),
		s.write("data/pg_hba.conf", []byte("hostssl dsv dsv 127.0.0.1/32 scram-sha-256\n")),
	)
}

func (s *Server) setUpMariaDB() error {
	ports, err := dev.FreePorts(1)
	if err != nil {
		return err
	}
	s.useLogin()
	data := "--datadir=" + s.path("data")
	s.addMember(ports[0], "mariadbd", "--no-defaults", data, "--bind-address="+loopback, "--port="+strconv.Itoa(ports[0]),
		"--socket=socket", "--skip-name-resolve", "--init-file="+s.path("init.sql"),
		"--ssl-cert="+s.path("tls.crt"), "--ssl-key="+s.path("tls.key"))
	return errors.Join(
		s.writeMySQLUser(),
		s.run("", "mariadb-install-db", "--no-defaults", data, "--skip-test-db", "--skip-name-resolve", "--force"),
	)
}

func (s *Server) writeMySQLUser() error {
	return s.write("init.sql", fmt.Appendf(nil, "CREATE DATABASE IF NOT EXISTS dsv;\n"+
		"CREATE USER IF NOT EXISTS dsv IDENTIFIED BY '%s' REQUIRE SSL;\n"+
		"GRANT CREATE, SELECT, INSERT, UPDATE, DELETE ON dsv.* TO dsv;\n", s.password))
}

// setUpMySQL8 leaves the server the certificate that it makes for itself, which names no host.
func (s *Server) setUpMySQL8() error {
	ports, err := dev.FreePorts(1)
	if err != nil {
		return err
	}
	s.useLogin()
	s.Config.CA = s.path("data/ca.pem")
	s.Config.Verify = "ca"
	const mysqld = "mysql8-server/bin/mysqld"
	data := "--datadir=" + s.path("data")
	s.addMember(ports[0], mysqld, "--no-defaults", data, "--bind-address="+loopback, "--port="+strconv.Itoa(ports[0]),
		"--socket=socket", "--mysqlx=OFF", "--skip-name-resolve", "--init-file="+s.path("init.sql"))
	return errors.Join(s.writeMySQLUser(), s.run("", mysqld, "--no-defaults", data, "--initialize-insecure"))
}
