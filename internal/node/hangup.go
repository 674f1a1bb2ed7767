package node

import (
	"context"
	"errors"
	"log/slog"
	"os"

	"github.com/dsvault/dsv/internal/keys/identity"
)

// OnHangup calls reload at each SIGHUP until ctx ends. A SIGHUP never ends a process, since a node or a keeper
// would lose what it holds only in memory.
func OnHangup(ctx context.Context, hangups <-chan os.Signal, log *slog.Logger, reload func() error) {
	for {
		select {
		case <-hangups:
			if err := reload(); err != nil {
				log.Error("SIGHUP received: what has a fault was not reloaded and stays as it was", "err", err)
			} else {
				log.Info("SIGHUP received: the files were read again")
			}
		case <-ctx.Done():
			return
		}
	}
}

// reloadIdentities rereads the certificates of each identity that is not nil, and returns all errors.
func reloadIdentities(ids ...*identity.Identity) error {
	var errs []error
	for _, id := range ids {
		if id != nil {
			_, err := id.Reload()
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
