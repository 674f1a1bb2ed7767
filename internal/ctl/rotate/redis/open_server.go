package redis

import (
	"context"
	"errors"
	"slices"

	client "github.com/gomodule/redigo/redis"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// The quotes keep a shell from taking the rule for a redirection.
const setDefaultPassword = "ACL SETUSER default '>PASSWORD'"

var errLostPassword = errors.New("the server ignores requirepass, as every server with an aclfile does, " +
	"so any client can administer it without a password. Its users are not saved. Run " + setDefaultPassword + " there with that password, then ACL SAVE, " +
	"and then this command again")

func openWarning(address string) string {
	return "any client that can connect to " + address + " can administer it without a password. Unless you intend this, run " +
		setDefaultPassword + " there"
}

// checkDefaultUser reports whether the user default has every right and no password, which is how a server starts
// whose aclfile lacks that user. That may be meant, for example behind client certificates, so it is an error only if
// requirepass shows that the server ought to have a password.
//
// It asks without a login, because the admin may lack the right to ask, whereas an open server tells everybody.
func (t *Target) checkDefaultUser(ctx context.Context, address string) (isOpen bool, _ error) {
	conn, err := t.connect(ctx, address, target.Credential{})
	if err != nil {
		return false, err
	}
	defer conn.Close()
	user, err := client.Values(client.DoContext(conn, ctx, "ACL", "GETUSER", defaultUser))
	if err != nil || !isUnguarded(user) { // Servers and proxies have many ways to refuse, and some just hang up.
		return false, ctx.Err()
	}
	config, _ := client.StringMap(client.DoContext(conn, ctx, "CONFIG", "GET", "requirepass")) // A Sentinel has no CONFIG.
	if config["requirepass"] != "" {
		return true, errLostPassword
	}
	return true, ctx.Err()
}

// isUnguarded reads an answer of ACL GETUSER.
func isUnguarded(user []any) bool {
	fields := userFields(user)
	flags, _ := client.Strings(fields["flags"], nil)
	commands, _ := client.String(fields["commands"], nil)
	return slices.Contains(flags, "on") && slices.Contains(flags, "nopass") && commands == "+@all"
}
