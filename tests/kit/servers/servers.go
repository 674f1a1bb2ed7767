// Package servers runs real database servers for tests, drills and benchmarks: etcd with three members, PostgreSQL and
// MariaDB as stores, and the targets of rotation. They listen on loopback, and demand TLS and a login.
// tests/kit/servers/install.sh installs them.
package servers

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/drivers"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

const loopback = "127.0.0.1"

// Server is a database with its files. For a driver that needs no server, it has no processes.
type Server struct {
	// Config is the section store of a node that uses this server.
	Config config.StoreConfig
	// Flags are added to the command of each member at later starts.
	Flags []string

	dir      string
	password string
	members  []*member
	admin    adminFunc // of a target; nil for a store
}

// Start sets up a server for a driver in a new directory under parent, and waits until it serves.
// An empty parent is the directory for temporary files. Every user must be able to enter it.
func Start(ctx context.Context, name, parent string) (*Server, error) {
	setUps := map[string]func(*Server) error{"etcd": (*Server).setUpEtcd, "postgres": (*Server).setUpPostgres, "mysql": (*Server).setUpMariaDB}
	return start(ctx, name, parent, setUps[name])
}

func start(ctx context.Context, name, parent string, setUp func(*Server) error) (*Server, error) {
	dir, err := os.MkdirTemp(parent, "dsv-"+name+"-")
	if err != nil {
		return nil, err
	}
	s := &Server{Config: config.StoreConfig{Driver: name}, dir: dir, password: rand.Text()}
	if setUp == nil {
		return s, nil
	}
	err = s.writeCredentials()
	if err == nil {
		err = setUp(s)
	}
	if err == nil {
		err = s.Resume(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", name, err), s.Close())
	}
	return s, nil
}

func (s *Server) path(name string) string { return filepath.Join(s.dir, name) }

// writeCredentials makes one certificate, which serves the server and its clients.
func (s *Server) writeCredentials() error {
	ca, err := identity.NewCA("database", 3*365*24*time.Hour)
	if err != nil {
		return err
	}
	cert, key, err := ca.Issue(identity.RoleNode, "database", []string{loopback}, 365*24*time.Hour)
	s.Config.CA = s.path("ca.crt")
	return errors.Join(
		err,
		s.write("ca.crt", ca.PEM()),
		s.write("tls.crt", cert),
		s.write("tls.key", key),
		s.write("password", []byte(s.password)),
		giveAway(s.dir),
	)
}

func (s *Server) write(name string, content []byte) error {
	return errors.Join(os.WriteFile(s.path(name), content, 0o600), giveAway(s.path(name)))
}

// Client returns how a driver reaches a namespace on this server.
func (s *Server) Client(namespace string) (driver.Config, error) {
	cfg := config.Config{Store: s.Config}
	cfg.Store.Namespace = namespace
	client, _, err := cfg.StoreClient()
	client.Dir = filepath.Join(s.path("data"), namespace)
	return client, err
}

// Connect opens a namespace with the server's driver.
func (s *Server) Connect(ctx context.Context, namespace string) (driver.DB, error) {
	client, err := s.Client(namespace)
	if err != nil {
		return nil, err
	}
	return drivers.All()[s.Config.Driver](ctx, client)
}

// Resume starts the members that do not run, and waits until the server answers, if only that it is unfit.
func (s *Server) Resume(ctx context.Context) error {
	return cluster.Retry(ctx, time.Minute, func() error {
		for _, m := range s.members {
			if err := m.start(s.Flags); err != nil {
				return err
			}
		}
		err := s.ping(ctx)
		if err == nil {
			return nil
		}
		said := s.Log()
		return fmt.Errorf("%w; the server says:\n%s", err, said[max(0, len(said)-2000):])
	})
}

func (s *Server) ping(ctx context.Context) error {
	if s.admin != nil {
		return s.ExecAsAdmin(ctx, "")
	}
	db, err := s.Connect(ctx, "ready")
	switch {
	case err == nil:
		return db.Close()
	case errors.Is(err, driver.ErrMisconfigured):
		return nil
	}
	return err
}

// Log returns what the server has printed.
func (s *Server) Log() string {
	said, _ := os.ReadFile(s.path("log"))
	return string(said)
}

// KillMember is kill -9 of one member, counted from 0.
func (s *Server) KillMember(i int) { s.members[i].kill() }

// Kill is kill -9 of all members.
func (s *Server) Kill() {
	for _, m := range s.members {
		m.kill()
	}
}

// Backup copies the server's files while it is off for a moment.
func (s *Server) Backup(ctx context.Context) error {
	s.Kill()
	return errors.Join(exec.Command("cp", "-a", s.path("data"), s.path("backup")).Run(), s.Resume(ctx))
}

// Restore takes the server back to the time of Backup.
func (s *Server) Restore(ctx context.Context) error {
	s.Kill()
	return errors.Join(os.RemoveAll(s.path("data")), os.Rename(s.path("backup"), s.path("data")), s.Resume(ctx))
}

// Close ends the server, and deletes its files.
func (s *Server) Close() error {
	s.Kill()
	return os.RemoveAll(s.dir)
}
