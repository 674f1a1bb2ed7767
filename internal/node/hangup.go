package node

import (
	"context"
	"errors"
	"log/slog"
	"os"

	"github.com/dsvault/dsv/internal/identity"
)

func reload(ids ...*identity.Identity) error {
	var errs []error
	for _, id := range ids {
		if id != nil {
			_, err := id.Reload()
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// OnHangup calls reload at each SIGHUP until ctx ends. A process never ends from one: a
// node or a keeper would lose what it holds in memory only.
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
