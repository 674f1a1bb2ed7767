package relay

import (
	"context"
	"net/http"
	"sync"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/console"
	"github.com/dsvault/dsv/internal/ctl/accesscmd"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
)

// answerQuestions serves [console.AskPath] with the settings of a command.
func (rl *Relay) answerQuestions(app *cmdutil.App) {
	cluster := commandCluster{rl.cluster, app, sync.OnceValues(app.ScanClient)}
	rl.add("POST "+console.AskPath+"{name}", func(_ *client.Client, r *http.Request, body []byte) (response, error) {
		return answer(console.Ask(r.Context(), cluster, r.PathValue("name"), body))
	})
}

// commandCluster is the [console.Cluster] that asks as the commands of dsvctl do.
type commandCluster struct {
	*client.Client
	app     *cmdutil.App
	scanner func() (*client.Client, error)
}

// Scan reads a value through the client that the audit log does not take for one of its users.
func (c commandCluster) Scan(ctx context.Context, path dsv.Path, version uint64) (dsv.Found, error) {
	scanner, err := c.scanner()
	if err != nil {
		return dsv.Found{}, err
	}
	return scanner.Get(ctx, path, &dsv.ReadOptions{Version: version})
}

// ReviewAccess knows the layers of the project, and has other nodes confirm the review.
func (c commandCluster) ReviewAccess(ctx context.Context, q dsv.ReviewQuery) (dsv.AccessReview, error) {
	return accesscmd.Review(ctx, c.app, c.Client, q)
}
