package secretcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/leaks"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/preflight"
	"github.com/dsvault/dsv/internal/ctl/secretio"
)

type listOptions struct {
	secretio.ReadOptions
	compromised, recursive, showLabels bool
	labels                             []string
	layers                             []string // of the namespace, which is the last
	expiring                           expiry
	writtenBefore                      cmdutil.Instant
}

func secretList(a *cmdutil.App) *cobra.Command {
	var o dsv.ListOptions
	var flags listOptions
	cmd := a.Remote(&cobra.Command{
		Use: "list [NS:] [TEXT]", Short: "List or search the names in a namespace", Args: cmdutil.Args(0, 2),
		ValidArgsFunction: lookup.CompleteKeys(a),
		Long: `List the keys in a namespace. With TEXT, list only keys that contain it,
ignoring case; * matches any text. With --recursive and -n / or no namespace,
search all namespaces that the token may list. If protected secrets are left
out, the exit code is 6.

In an environment, each key is listed with the last layer that has it. NS: with
a colon lists only the namespace's own secrets.

--stolen lists the secrets that need a new value after a theft, also deleted
ones. --written-before finds the values that nodes saw before dsvctl protect,
and each one that was moved or imported with its history, whatever its age.

Both also compare values, to find an exposed one that was stored again. That needs
the history and read rights. If they cannot tell whether a secret is safe, they
name it and exit with code 6.
` + leaks.AuditedReadsHelp,
		Example: "  dsvctl secret list team-a/app:\n  dsvctl secret list -r -n / stripe\n" +
			"  dsvctl secret list -r -n / --expiring 30d --label owner=billing",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ns, text, err := searchOf(list)
		if err != nil {
			return err
		}
		a.Settings.Namespace = cmp.Or(ns, a.Settings.Namespace)
		plain, selectors, err := parse.ParseSelectors(flags.labels)
		if err != nil {
			return dsv.Invalid("--label", err.Error())
		}
		if o.Labels, err = dsv.LabelsOf(plain); err != nil {
			return err
		}
		o.Consistency = flags.Consistency
		o.ExpiresBy = flags.expiring.time()
		o.Deleted = o.Deleted || flags.compromised
		flags.layers = []string{strings.Trim(a.Settings.Namespace, "/")}
		if ns == "" {
			if flags.layers, err = flags.LayersOf(cmd.Context(), a, c, a.Settings.Namespace); err != nil {
				return err
			}
		}
		names, err := flags.throughLayers(cmd.Context(), a, c, o)
		if err != nil {
			return err
		}
		names = slices.DeleteFunc(names, func(n dsv.Name) bool {
			match, _ := path.Match("*"+strings.ToUpper(text)+"*", strings.ToUpper(n.Key)) // The text has no [, so the pattern is valid.
			return !match || !selectors.Matches(n.Labels.Map())
		})
		names, err = flags.onlyExposed(cmd.Context(), a, c, names)
		if err == nil {
			err = flags.checkComplete(cmd.Context(), a, c)
		}
		if _, incomplete := errors.AsType[exit.Error](err); err != nil && !incomplete {
			return err
		}
		filtered := len(flags.labels) > 0 || !o.ExpiresBy.IsZero() || !flags.writtenBefore.IsZero()
		if len(names) == 0 && filtered && err == nil {
			a.Note("no secret matches")
			if doubt := cmp.Or(lists.Map(selectors, parse.Selector.SyntaxError)...); doubt != nil {
				a.Note("note: --label was read as a single label. To be read as a selector, it %v", doubt)
			}
		} else if len(names) == 0 && text != "" && !flags.filtersExposed() {
			a.Note("no key has %q in it%s", text, widerSearch(flags.recursive, o.Deleted))
		} else if len(names) == 0 && !flags.filtersExposed() {
			noteEmptyNamespace(cmd.Context(), a, c, flags.recursive)
		}
		if ns == "" {
			secretio.NotePersonal(a, lists.Map(names, func(n dsv.Name) string { return n.Key })...)
		}
		printErr := a.Print(dsv.Names{Namespace: a.Settings.Namespace, Names: append([]dsv.Name{}, names...)}, func(w io.Writer) {
			nameRows(w, names, nameColumns{namespace: flags.recursive, layer: len(flags.layers) > 1 && !flags.recursive, labels: flags.showLabels})
		})
		return cmp.Or(printErr, err)
	})
	cmd.Flags().StringVar(&o.Prefix, "key-prefix", "", "only keys that begin with this text")
	cmd.Flags().BoolVarP(&flags.recursive, "recursive", "r", false, "also in the namespaces below")
	cmd.Flags().BoolVar(&o.Deleted, "deleted", false, "also deleted and expired secrets")
	cmd.Flags().StringArrayVarP(&flags.labels, "label", "l", nil, "only secrets that match this selector, as in kubectl: a=b, a!=b, a, !a, 'a in (b,c)'; repeat or separate with commas")
	cmd.Flags().BoolVar(&flags.showLabels, "show-labels", false, "add a column with the labels")
	cmd.Flags().Var(&flags.expiring, "expiring", "only secrets that expire or are due by then, including those already past: "+expiryForms)
	cmd.Flags().BoolVar(&flags.compromised, "stolen", false, "only secrets that need a new value, "+
		"because stolen nodes held enough shards to read them, or all but one of those")
	cmd.Flags().Var(&flags.writtenBefore, "written-before", "only secrets whose value was last written in this cluster before this time: "+cmdutil.InstantForms)
	flags.ConsistencyFlag(cmd)
	flags.TakesNamedLayers(a, cmd)
	return a.Scanning(cmd)
}

// checkComplete returns the exit code for a list that lacks protected secrets, which lookup.Names has named.
func (o *listOptions) checkComplete(ctx context.Context, a *cmdutil.App, c *client.Client) error {
	if !o.recursive {
		return nil
	}
	err := preflight.CheckNoneHidden(ctx, c, o.layers...)
	if dsv.CodeOf(err) == dsv.CodeProtected {
		return exit.Error(exit.Degraded)
	}
	return err
}

// searchOf reads the arguments of secret list. The text may also follow the colon without a blank.
func searchOf(list []string) (ns, text string, _ error) {
	text = strings.Join(list, "")
	if len(list) == 2 && !strings.HasSuffix(list[0], ":") {
		return "", "", cmdutil.Usage("too many arguments: dsvctl secret list [NS:] [TEXT]")
	}
	if before, after, found := strings.Cut(text, ":"); found && before != "" {
		ns = before
		text = after
	}
	if _, err := dsv.ParseNamespace(text); err == nil && ns == "" && strings.Contains(text, "/") {
		return "", "", cmdutil.Usage("the argument is text to find in keys: name a namespace with -n, or with a colon: dsvctl secret list " + text + ":")
	}
	if strings.ContainsAny(text, `/:[\`) {
		return "", "", cmdutil.Usage("the argument is text to find in keys, which have no / or colon: name a namespace with -n, or as NS:")
	}
	return ns, text, nil
}

// widerSearch names the flags that a search has not used yet.
func widerSearch(recursive, deleted bool) (advice string) {
	if !recursive {
		advice += "; --recursive also looks below the namespace"
	}
	if !deleted {
		advice += "; --deleted also looks among deleted secrets"
	}
	return advice
}

// nameColumns says what a table of names shows besides their keys and states.
type nameColumns struct{ namespace, layer, labels bool }

// nameRows writes the table of secret list. It has columns for expiries and due dates only if there are any.
func nameRows(w io.Writer, names []dsv.Name, with nameColumns) {
	withExpiry := slices.ContainsFunc(names, func(n dsv.Name) bool { return !n.Expires.IsZero() })
	withDue := slices.ContainsFunc(names, func(n dsv.Name) bool { return !n.Due.IsZero() })
	line := func(key, layer, version, state, expires, due, labels string) {
		cells := []string{key, version, state}
		if with.layer {
			cells = append(cells, layer)
		}
		if withExpiry {
			cells = append(cells, expires)
		}
		if withDue {
			cells = append(cells, due)
		}
		if with.labels {
			cells = append(cells, labels)
		}
		output.Row(w, cells...)
	}
	line("KEY", "LAYER", "VERSION", "STATE", "EXPIRES", "DUE", "LABELS")
	for _, n := range names {
		if with.namespace {
			n.Key = n.Namespace + ":" + n.Key
		}
		line(n.Key, n.Namespace, strconv.FormatUint(n.Version, 10), stateOfName(n), output.FormatTime(n.Expires), output.FormatTime(n.Due), n.Labels.String())
	}
}

func stateOfName(n dsv.Name) string {
	switch {
	case !n.Deleted && !n.Due.IsZero() && n.Due.Before(time.Now()):
		return "overdue"
	case !n.Deleted:
		return "live"
	case !n.Expires.IsZero():
		return "expired"
	case n.Version == 0:
		return "empty"
	}
	return "deleted"
}

// noteEmptyNamespace says that nothing is found in the namespace, and whether something lies below it.
func noteEmptyNamespace(ctx context.Context, a *cmdutil.App, c *client.Client, recursive bool) {
	ns := cmp.Or(a.Settings.Namespace, "/")
	switch next, err := lookup.FirstBelow(ctx, c, ns, recursive); {
	case err != nil:
		a.Note("nothing is found in %s; --recursive also looks below it", ns)
	case next != "":
		a.Note("nothing is found in %s itself, but there are secrets below it, as in %s: give --recursive", ns, next)
	default:
		a.Note("nothing is found in %s or below it: check how it is written. dsvctl ns list --deleted shows the namespaces, also those with only deleted secrets", ns)
	}
}
