package commitlog

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dsvault/dsv/internal/lists"
)

// Errors of this package. They are compared with errors.Is.
var (
	// ErrSilent: the leader of the partition answered no request for a
	// second. Nothing was handed to the client library.
	ErrSilent = errors.New("commitlog: the log does not answer")
	// ErrBusy: too much is waiting for the brokers already. It is an
	// ErrSilent to errors.Is, since it asks for the same answer.
	ErrBusy = fmt.Errorf("%w: too many records are waiting", ErrSilent)
	// ErrTooLarge: the body is larger than MaxBody.
	ErrTooLarge = errors.New("commitlog: the record is too large")
	// ErrClosed: the Log is closed.
	ErrClosed = errors.New("commitlog: closed")
	// ErrDiverged: the partition has diverged and stays stopped.
	ErrDiverged = errors.New("commitlog: the partition has diverged")
	// ErrPartition: there is no such partition.
	ErrPartition = errors.New("commitlog: no such partition")
	// ErrUnreachable: no broker could be asked before the context ended.
	ErrUnreachable = errors.New("commitlog: no broker can be reached")
	// ErrRefused: Kafka refuses the login, or a right that DSV needs: the text names
	// it. Others can mend that at any time.
	ErrRefused = errors.New("commitlog: Kafka refuses")
)

// Setting is one wrong setting of a topic: what was found and what is wanted,
// both in Kafka's own words.
type Setting struct {
	Topic, Name, Found, Wanted string
}

func (s Setting) String() string {
	return fmt.Sprintf("topic %s: %s is %s, must be %s", s.Topic, s.Name, s.Found, s.Wanted)
}

// SettingsError tells every setting of the topics that is not as it must be.
type SettingsError struct {
	Settings []Setting
}

// Missing returns the name of a topic that is not there, "" if both are.
func (e *SettingsError) Missing() string {
	for _, s := range e.Settings {
		if s.Found == "missing" {
			return s.Topic
		}
	}
	return ""
}

func (e *SettingsError) Error() string {
	return "commitlog: wrong topic settings: " + strings.Join(lists.Map(e.Settings, Setting.String), "; ")
}
