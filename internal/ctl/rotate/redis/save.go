package redis

import (
	"context"
	"errors"
	"fmt"

	client "github.com/gomodule/redigo/redis"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

const rewriteDanger = "CONFIG REWRITE keeps a server from starting if an include or --user declares a user, and overrides " +
	"later edits of requirepass. Give the server an aclfile that has the user default with its password, " +
	"or accept that with config_rewrite: true"

var errNoACLFile = errors.New("the server has no aclfile to save its users in, and " + rewriteDanger)

func legacyWarning(address string) string {
	return address + " has no aclfile, so each change rewrites its configuration. " + rewriteDanger
}

// save makes the server at an address save its users, unless it has lost the password of the user default.
// It reports whether that took a CONFIG REWRITE which is allowed only because the setup is a legacy one.
func (t *Target) save(ctx context.Context, address string, conn client.Conn, isLegacy bool) (legacyRewrite bool, _ error) {
	if _, err := t.checkDefaultUser(ctx, address); err != nil {
		return false, err
	}
	_, err := client.DoContext(conn, ctx, "ACL", "SAVE")
	if hasErrorText(err, "not configured to use an ACL file") {
		_, err = client.DoContext(conn, ctx, "SENTINEL", "FLUSHCONFIG") // A Sentinel rewrites its file by itself anyway.
	}
	if hasErrorText(err, "unknown command") {
		legacyRewrite = isLegacy && t.ConfigRewrite == nil
		if isAllowed := t.ConfigRewrite != nil && *t.ConfigRewrite; !isAllowed && !legacyRewrite {
			return false, errNoACLFile
		}
		_, err = client.DoContext(conn, ctx, "CONFIG", "REWRITE")
	}
	if err != nil {
		return false, fmt.Errorf("the server cannot save its users, so a restart would lose the password. Give it an aclfile that it may write: %w", err)
	}
	return legacyRewrite, nil
}

// Inspect implements target.Database. Only a save shows that a server can save, and it needs no further right.
func (t *Target) Inspect(ctx context.Context, in target.Inspection) (found target.Findings, err error) {
	err = t.Each(func(address string) error {
		isOpen, err := t.checkDefaultUser(ctx, address)
		if isOpen && err == nil {
			found.Warn(openWarning(address))
		}
		if err != nil || in.DryRun {
			return err
		}
		return t.asAdmin(ctx, address, func(conn client.Conn) error {
			legacyRewrite, err := t.save(ctx, address, conn, in.Legacy)
			if legacyRewrite {
				found.Warn(legacyWarning(address))
			}
			return err
		})
	})
	return found, err
}
