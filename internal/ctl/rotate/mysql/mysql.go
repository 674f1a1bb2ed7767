package mysql

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"strings"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// MySQL is the key mysql of a rotation file.
type MySQL struct {
	accounts `yaml:",inline"`
}

var mySQL = dialect{
	name: "MySQL",
	identified: func(password string) string {
		salt := rand.Text()[:20]
		return fmt.Sprintf("IDENTIFIED WITH caching_sha2_password AS '$A$005$%s%s'", salt, sha256Crypt(password, salt))
	},
	defaultRole: "SET DEFAULT ROLE %[1]s TO %[2]s",
	lockedCodes: []uint16{3118, 3955},
	isActive: func(role, currentRole string) bool {
		return strings.Contains(","+currentRole, ","+identifier(role)+"@")
	},
}

// Complete checks the keys and fills in their defaults.
func (t *MySQL) Complete(dir string) error { return t.complete(dir, mySQL, 32) }

// Set implements target.Target. REPLACE makes the change conditional, which keeps a stale worker out. The passwords are
// sent as they are: the server accepts a hash only from administrators, and leaves both passwords out of its logs.
func (t *MySQL) Set(ctx context.Context, c target.Change) error {
	return t.asIdleUser(ctx, c, func(conn *sql.Conn) error {
		_, err := conn.ExecContext(ctx, "ALTER USER USER() IDENTIFIED BY ? REPLACE ?", c.To.Password, c.Old)
		return err
	})
}
