// Package target says what rotation needs of a system that checks passwords. It links no driver.
package target

import (
	"context"
	"errors"
	"fmt"
)

// Credential is a password and its user. A target without users leaves Username empty.
type Credential struct {
	Username string `json:"username,omitempty"`
	Password string `json:"password"`
}

// Format masks the password.
func (c Credential) Format(w fmt.State, _ rune) { fmt.Fprintf(w, "the password of %q", c.Username) }

// IsZero reports whether c has no password.
func (c Credential) IsZero() bool { return c.Password == "" }

// Change is one rotation. Any number of workers may apply the same one, also long after it is over.
type Change struct {
	Secret string     `json:"secret"`
	Base   uint64     `json:"base"`          // the version of the secret that has From
	From   Credential `json:"from,omitzero"` // must stay valid
	To     Credential `json:"to"`
	Old    string     `json:"old,omitempty"` // the password that this change revokes, if one is known

	// Wanted fails once a later change has begun. A target that has no conditional change calls it under a lock.
	Wanted func(context.Context) error `json:"-"`
	// Legacy says that release 0.4 has made the setup.
	Legacy bool `json:"-"`
}

// ErrRefused is in the error of a server that has answered, and does not accept a password.
var ErrRefused = errors.New("the login is refused")

// Refused marks a server's error as a refusal.
func Refused(err error) error { return fmt.Errorf("%w: %w", ErrRefused, err) }

// Target is a system whose passwords rotate.
type Target interface {
	// Users returns two users who take turns, one user who has two passwords, or none for a bare value.
	Users() []string
	// Set makes c.To valid and revokes c.Old. It must be idempotent, and should change nothing if it comes after a
	// later change. It may return ErrRefused if c.Old is already revoked.
	Set(ctx context.Context, c Change) error
	// Test logs in on a new connection to each address.
	Test(ctx context.Context, c Credential) error
}

// Setup is what an administrator must bring about.
type Setup struct {
	Valid   []Credential // must all work
	Refused []Credential // those of Valid that do not work yet
	// KeepOthers leaves a user its other passwords, if it can have several. Programs may still log in with them.
	KeepOthers bool
	// First says that programs use neither user yet, so the users copy their settings from the role.
	First bool
}

// Database is a target whose users an administrator creates. Rotation itself cannot give them their first passwords.
type Database interface {
	Target
	// Endpoints returns the addresses of its servers, each as host:port.
	Endpoints() []string
	// Statements returns what an administrator runs. The text has hashes, unless the file says send_password.
	Statements(s Setup) string
	// Inspect checks what programs and rotation rely on, beside the passwords.
	Inspect(ctx context.Context, in Inspection) (Findings, error)
}

// Hashing is a database that gets hashes, unless its file says otherwise.
type Hashing interface {
	SendsPassword() bool
}

// Volatile is a database whose servers each keep their users in memory, and may lose them at a restart.
type Volatile interface {
	Database
	// Restore adds the passwords at each server that refuses the published one, and has the servers save their users.
	Restore(ctx context.Context, r Restoration) (warnings []string)
}

// Restoration has the passwords that programs may use.
type Restoration struct {
	Published Credential
	Previous  Credential // may be zero
	Legacy    bool       // Release 0.4 has made the setup.
	// Valid reads the rotation record again, and returns the credentials that are not revoked.
	Valid func(context.Context) ([]Credential, error)
}
