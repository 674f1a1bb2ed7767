// Package drivers lists the drivers for databases. Importing it links all their client libraries.
package drivers

import (
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/etcd"
	"github.com/dsvault/dsv/internal/store/mysql"
	"github.com/dsvault/dsv/internal/store/postgres"
	"github.com/dsvault/dsv/internal/store/sqlite"
)

// All returns the drivers by their names in store.driver.
func All() map[string]driver.Open {
	return map[string]driver.Open{
		"etcd":     etcd.Open,
		"mysql":    mysql.Open,
		"postgres": postgres.Open,
		"sqlite":   sqlite.Open,
	}
}
