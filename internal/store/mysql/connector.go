package mysql

import (
	"context"
	sqldriver "database/sql/driver"
	"errors"
	"net"

	client "github.com/go-sql-driver/mysql"

	"github.com/dsvault/dsv/internal/store/driver"
)

// connector runs a statement on each new connection. The library can only set variables, and MySQL and MariaDB
// have different ones for the isolation level.
type connector struct {
	sqldriver.Connector
	setup string
}

func newConnector(cfg driver.Config, setup string) (sqldriver.Connector, error) {
	c := client.NewConfig()
	c.Net = "tcp"
	c.Addr = cfg.Addresses[0]
	c.DBName = cfg.Database
	c.User = cfg.User
	c.InterpolateParams = true // A statement then takes one round trip.
	c.Logger = &client.NopLogger{}
	c.Params = map[string]string{"sql_mode": "'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION'", "autocommit": "1"}
	host, _, err := net.SplitHostPort(c.Addr)
	if err != nil {
		return nil, err
	}
	if cfg.TLS != nil {
		c.TLS = cfg.TLS(host)
	}
	err = c.Apply(client.BeforeConnect(func(_ context.Context, c *client.Config) (err error) {
		c.Passwd, err = cfg.ReadPassword()
		return err
	}))
	if err != nil {
		return nil, err
	}
	plain, err := client.NewConnector(c)
	return connector{Connector: plain, setup: setup}, err
}

func (c connector) Connect(ctx context.Context) (sqldriver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := conn.(sqldriver.ExecerContext).ExecContext(ctx, c.setup, nil); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}
