package accesscmd

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

func tokenRevoke(a *cmdutil.App) *cobra.Command {
	var file string
	var q cmdutil.Question
	cmd := signing.Command(a, &cobra.Command{Use: "revoke {ID | NAME | ACCESSOR | --file FILE}", Short: "Revoke a token",
		Long: `Revoke a token. The exit code is 6 as long as the nodes that have not yet applied
the revocation are enough to serve a read (three of five).

If --addr names several nodes, two must confirm the revocation, so that one
compromised node cannot drop it. Name each node once, and no load balancer. The
exit code is 6 if only one node confirms.

Revoke an end-to-end token from an end-to-end context. The nodes then sign their
confirmations, and the exit code is 6 unless the remaining nodes are too few to
serve a read. Give the id there: nodes cannot prove a name, so that ends with 6.

A name must be unique. Looking it up needs a token with the observe right. With
that right, the command also names what a revoked admin has granted.

A write that began with the token can still take effect for 20 seconds, by the
clock of the Kafka log. If a node is compromised, remove that node first: that
stops such writes at once.

A child token needs no administrator. Its parent revokes it by its accessor, and
anybody by its text in --file.`,
		Example: "  dsvctl token revoke ci\n  dsvctl token revoke --file job.token",
		Args:    cmdutil.Args(0, 1), ValidArgsFunction: lookup.CompleteArgument(a, lookup.CompleteTokenNames)},
		func(cmd *cobra.Command, _ *client.Client, list []string) error {
			if len(list) == 0 || file != "" || isChildAccessor(list[0]) {
				return revokeChild(cmd.Context(), a, list, file)
			}
			id, err := tokenID(cmd.Context(), a, list[0])
			if err != nil {
				return err
			}
			if q.IsTyped() { // A script that answers a leak must not leave the token valid for lack of --yes.
				if err := q.Ask(list[0], "this revokes the token %s and its children in %s", id, a.ClusterName()); err != nil {
					return err
				}
			}
			s := auth.Revocation(id)
			if err := signing.WithSigner(a, func(sign signing.Signer) error { return signing.SendConfirmed(cmd.Context(), a, s, sign) }); err != nil {
				return err
			}
			if s.GetAuthor() == id {
				a.Note("you have revoked the admin token that you were using. If you have no other, see dsvctl token create --help")
			}
			noteGrantsOf(cmd.Context(), a, id)
			if err := printRevoked(a, id); err != nil {
				return err
			}
			if id != list[0] && a.Settings.BeforeGateway != nil { // A compromised gateway may have named another token.
				a.Note("the nodes cannot prove that %s is the id of %s: run this again with the id that token create printed", id, list[0])
				return exit.Error(exit.Degraded)
			}
			return nil
		})
	cmd.Flags().StringVar(&file, "file", "", "file with the text of a child token or a login")
	return q.Register(a, cmd)
}

func printRevoked(a *cmdutil.App, what string) error {
	return a.Print(map[string]string{"revoked": what}, func(w io.Writer) { output.Row(w, "revoked "+what) })
}
