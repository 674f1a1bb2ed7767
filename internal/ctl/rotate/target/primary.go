package target

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// maxDialTimeout is how long one of several addresses may take to accept a connection.
const maxDialTimeout = 5 * time.Second

var (
	// ErrReplica says that an address leads to a server which takes no changes.
	ErrReplica = errors.New("the server is read-only")
	// ErrLagging accompanies ErrRefused if the primary accepts the password.
	ErrLagging = errors.New("the primary accepts the password, so a replica lags or a proxy has its own list")
)

// Dial connects to an address. If there are several, it limits the wait so that time remains for the others.
func (s *Server) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	var dialer net.Dialer
	if deadline, ok := ctx.Deadline(); ok && len(s.Addresses) > 1 {
		dialer.Timeout = min(maxDialTimeout, time.Until(deadline)/3)
	}
	conn, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, downError(err.Error())
	}
	return conn, nil
}

// downError hides the type of its cause, since drivers replace the errors that they know as timeouts.
type downError string

func (e downError) Error() string { return string(e) }

func isDown(err error) bool {
	_, ok := errors.AsType[downError](err)
	return ok
}

// AtPrimary calls do for each address in turn, until one is the primary. At a replica, do returns ErrReplica.
// A refused login stops the search, because otherwise a lagging, writable replica could get the change.
// The result has a warning for each address that was down.
func (s *SQL) AtPrimary(do func(address string) error) (warnings []string, _ error) {
	var passed []error
	for _, address := range s.Addresses {
		err := WrapAddress(address, do(address))
		switch {
		case isDown(err):
			warnings = append(warnings, fmt.Sprintf("%v. It is treated as a former primary, so no password is tested there", err))
		case !errors.Is(err, ErrReplica):
			return warnings, err
		}
		passed = append(passed, err)
	}
	return nil, fmt.Errorf("no address leads to a primary: %w", errors.Join(passed...))
}

// TestEach calls login for each address. login returns nil at the primary, and ErrReplica at a replica that accepts the
// password. An address before the primary may be down, as after a failover. An address after it must be up, since it
// may be a replica that programs can reach although the worker cannot.
func (s *SQL) TestEach(login func(address string) error) error {
	var down, refused error
	hasPrimary := false
	for _, address := range s.Addresses {
		switch err := WrapAddress(address, login(address)); {
		case err == nil:
			hasPrimary = true
		case errors.Is(err, ErrReplica):
		case refused != nil:
		case errors.Is(err, ErrRefused):
			refused = err
		case !isDown(err):
			return err
		case hasPrimary:
			return fmt.Errorf("%w. If that server is out of service, take it out of addresses", err)
		default:
			down = err
		}
	}
	switch {
	case refused != nil && hasPrimary:
		return fmt.Errorf("%w; %w", refused, ErrLagging)
	case refused != nil, hasPrimary:
		return refused
	}
	return down
}
