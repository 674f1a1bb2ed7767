package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/cli/policyfile"
	"github.com/dsvault/dsv/internal/cli/protection"
	"github.com/dsvault/dsv/internal/operator/membership"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// adviceWait bounds a request whose answer can only add a warning to a change that is made already.
const adviceWait = 5 * time.Second

// listAccessOf lists the access to the cluster of a directory.
func listAccessOf(ctx context.Context, a *app, r *setup.Directory) (listing auth.Listing, err error) {
	err = askClusterOf(ctx, a, r, func(c *client.Client) (err error) {
		listing, err = listAccess(ctx, c)
		return err
	})
	return listing, err
}

// askClusterOf asks the cluster of a directory with its first token, and if that fails with the user's own.
func askClusterOf(ctx context.Context, a *app, r *setup.Directory, ask func(*client.Client) error) error {
	first, err := membership.FirstClient(ctx, r)
	if err == nil {
		defer first.Close()
		if ask(first) == nil {
			return nil
		}
	}
	own, err := a.client()
	if err != nil {
		return err
	}
	scope, err := own.SettingScope(ctx)
	if err != nil {
		return err
	}
	if scope.Cluster != r.OperatorConfig().Cluster.ID {
		return errors.New(a.clusterName() + " is not that of " + r.Dir)
	}
	return ask(own)
}

func loserText(l protection.Loss) string {
	return subjectText(dsv.Rights{Kind: l.Kind, ID: l.ID, Name: l.Name})
}

func lossesText(losses []protection.Loss) string {
	if len(losses) == 0 {
		return "No token or binding loses access."
	}
	lines := []string{"These lose access, with their children and logins:"}
	for _, l := range losses {
		lines = append(lines, fmt.Sprintf("  %s: %s in %s", loserText(l), strings.Join(l.Verbs, ","), l.Prefix))
	}
	return strings.Join(lines, "\n")
}

// knownProtected returns the prefixes of which a signed command can know, and the client that has told them, or nil.
// Such a command needs no ordinary token, so failures only shorten the list.
func knownProtected(ctx context.Context, a *app) (dsv.Protected, *client.Client) {
	memory := newMemory(a)
	known, _ := memory.File.Protected(memory.Addr)
	observer := a.observer()
	observer.set.once = true
	observer.set.Timeout = adviceWait
	if info, err := os.Stat(observer.set.TokenFile); err == nil && !info.Mode().IsRegular() { // A pipe may have been read.
		return known, nil
	}
	if !observer.set.hasToken() && observer.set.autoLogin == nil {
		return known, nil
	}
	c, err := observer.client()
	if err != nil {
		return known, nil
	}
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return known, nil
	}
	return known.With(me.Protected...), c
}

// warnOfOrdinaryToken warns if protected prefixes void rights of a new token.
func warnOfOrdinaryToken(ctx context.Context, a *app, r auth.Request) {
	if r.EndToEnd {
		return
	}
	protected, c := knownProtected(ctx, a)
	listing := auth.Listing{Tokens: []dsv.Token{{Prefixes: r.Prefixes, Verbs: r.Verbs, Roles: r.Roles}}}
	if len(protected) > 0 && len(r.Roles) > 0 && c != nil {
		policy, _ := c.Policy(ctx) // Without the verb observe, the roles stay unknown.
		listing.Policy.Roles = policy.Roles
	}
	for _, l := range protection.Losses(listing, protected) {
		a.note("warning: %s is protected, so the token %s reaches no secret there: that takes --end-to-end", l.Prefix, r.Name)
	}
}

// warnOfOrdinaryBindings warns if protected prefixes void rights of the bindings that were just written.
func warnOfOrdinaryBindings(ctx context.Context, a *app, changes []policyfile.Change) {
	var ids []string
	for _, change := range changes {
		if change.Type == auth.BindingType && len(change.Setting.GetValue()) > 0 {
			ids = append(ids, change.Setting.GetId())
		}
	}
	if len(ids) == 0 {
		return
	}
	protected, c := knownProtected(ctx, a)
	if len(protected) == 0 || c == nil {
		return
	}
	policy, _ := c.Policy(ctx) // Without the verb observe, the roles stay unknown.
	for _, l := range protection.Losses(auth.Listing{Policy: policy}, protected) {
		if slices.Contains(ids, l.ID) {
			a.note("warning: %s is protected, so the binding %s reaches no secret there: that takes an end-to-end issuer", l.Prefix, l.Name)
		}
	}
}
