package clustercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// listAccessOf lists the access to the cluster of a directory.
func listAccessOf(ctx context.Context, a *cmdutil.App, r *setup.Directory) (listing auth.Listing, err error) {
	err = Query(ctx, a, r, func(c *client.Client) (err error) {
		listing, err = lookup.Access(ctx, c)
		return err
	})
	return listing, err
}

func lossSubject(l preflight.Loss) string {
	return lookup.FormatSubject(dsv.Rights{Kind: l.Kind, ID: l.ID, Name: l.Name})
}

func lossesText(losses []preflight.Loss) string {
	if len(losses) == 0 {
		return "No token or binding loses access."
	}
	lines := []string{"These lose access, with their children and logins:"}
	for _, l := range losses {
		lines = append(lines, fmt.Sprintf("  %s: %s in %s", lossSubject(l), strings.Join(l.Verbs, ","), l.Prefix))
	}
	return strings.Join(lines, "\n")
}
