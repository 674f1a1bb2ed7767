package cmdutil

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv/internal/ctl/contexts"
)

// ClusterName names the cluster in use, for a user who is about to confirm something. It fits into a sentence, as in
// "Delete 3 secrets of " + a.ClusterName() + "?".
func (a *App) ClusterName() string {
	if name := a.Settings.Context.Name; name != "" {
		return "the cluster " + name + " (" + ShortAddrs(a.Settings.Addr) + ")"
	}
	return "the cluster at " + ShortAddrs(a.Settings.Addr)
}

// ShortAddrs names the first address, and counts the others.
func ShortAddrs(all contexts.Addrs) string {
	if len(all) < 2 {
		return strings.Join(all, "")
	}
	return fmt.Sprintf("%s and %d more", all[0], len(all)-1)
}
