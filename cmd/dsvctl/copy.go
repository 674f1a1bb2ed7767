package main

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
)

// secrets are values on their way, by KEY, or by sub/namespace:KEY below some namespace.
type secrets map[string]dsv.Secret

// attributes are what a secret has beside its value, and passes on to a copy.
type attributes struct {
	json    bool // Vault's clients see its fields
	expires dsv.Time
	labels  dsv.Labels
}

func attributesOf(f dsv.Found) attributes {
	return attributes{json: f.JSON, expires: f.Expires, labels: f.Labels}
}

// storeOp returns the operation that stores a value with its attributes. Like a rollback, it drops a past expiry.
func (a *app) storeOp(p dsv.Path, value dsv.Secret, with attributes) dsv.Op {
	op := dsv.Op{Key: p.Key, Value: value, JSON: with.json}
	if with.expires.After(time.Now()) {
		op.Expires = with.expires
	} else if !with.expires.IsZero() {
		a.note("WARNING: the value for %s has expired at %s, and the copy does not take over that expiry", p, output.When(with.expires))
	}
	if !with.labels.IsZero() {
		op.Metadata = &dsv.MetadataChange{Labels: with.labels}
	}
	return op
}

// progress returns a function that counts work, and tells every two seconds how far it is.
func (a *app) progress(verb string, total int) func(n int) {
	done, told := 0, time.Now()
	return func(n int) {
		if done += n; time.Since(told) > 2*time.Second {
			a.note("%s %d of %d", verb, done, total)
			told = time.Now()
		}
	}
}

// forEach calls do for 0 to n-1, a few at a time, and shows the progress. It stops at the first error.
func (a *app) forEach(ctx context.Context, verb string, n int, do func(ctx context.Context, i int) error) error {
	var mu sync.Mutex
	count := a.progress(verb, n)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
	for i := range n {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := do(ctx, i); err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			count(1)
			return nil
		})
	}
	return group.Wait()
}

// gather gets the value of each name.
func (a *app) gather(ctx context.Context, names []string, get func(ctx context.Context, name string) (dsv.Secret, error)) (secrets, error) {
	values := make([]dsv.Secret, len(names))
	err := a.forEach(ctx, "read", len(names), func(ctx context.Context, i int) (err error) {
		values[i], err = get(ctx, names[i])
		return err
	})
	all := secrets{}
	for i, v := range values {
		if v.Reveal() != nil {
			all[names[i]] = v
		}
	}
	return all, err
}

// under returns the secret that a name of secrets means below ns.
func under(ns, name string) (dsv.Path, error) {
	sub, key, deep := strings.Cut(name, ":")
	if !deep {
		return dsv.ParsePath(ns, name)
	}
	return dsv.ParsePath(strings.TrimPrefix(ns+"/"+sub, "/"), key)
}

// readAll reads the secrets of a namespace, as they are or were at a.at; with below also those below it.
func (a *app) readAll(ctx context.Context, c *client.Client, ns string, below bool) (_ secrets, attrs map[string]attributes, _ error) {
	ns = strings.Trim(ns, "/")
	list, err := a.names(ctx, c, ns, below, dsv.ListOptions{Deleted: true})
	if err != nil {
		return nil, nil, err
	}
	if a.at.IsZero() {
		list = a.onlyLive(list)
	}
	names := lists.Map(list, func(n dsv.Name) string { return strings.TrimLeft(strings.TrimPrefix(n.Namespace, ns)+":"+n.Key, "/:") })
	if next, _ := firstBelow(ctx, c, ns, below); next != "" {
		a.note("note: the namespaces below %s, like %s, are left out without --recursive", ns, next)
	}
	var mu sync.Mutex
	attrs = map[string]attributes{}
	all, err := a.gather(ctx, names, func(ctx context.Context, name string) (dsv.Secret, error) {
		p, err := under(ns, name)
		if err != nil {
			return dsv.Secret{}, err
		}
		found, err := a.get(ctx, c, p, 0)
		mu.Lock()
		defer mu.Unlock()
		if dsv.CodeOf(err) == dsv.CodeDeleted {
			a.note("WARNING: %s is left out: its version of that time was deleted", p)
		}
		if dsv.KindOf(err) == dsv.KindNotFound { // not at that time, or not any more
			err = nil
		}
		attrs[name] = attributesOf(found)
		return found.Value, err
	})
	if err == nil && len(all) == 0 {
		err = dsv.E(dsv.KindNotFound, dsv.CodeNotFound, "there is no secret in "+cmp.Or(ns, "/")+": check the namespace, and the time if you gave one")
	}
	return all, attrs, err
}

// storeAll stores secrets below ns. It first tries all without storing, so a fault leaves nothing half done. Then it
// stores 256 at a time. A secret that has its value already is done, so a run that was cut off can be repeated.
func (a *app) storeAll(ctx context.Context, c *client.Client, from, ns string, all secrets, attrs map[string]attributes, dry bool) error {
	type part struct {
		dsv.EnvRequest
		ns      dsv.Namespace
		size    int
		labeled int
	}
	var parts []*part
	open := map[dsv.Namespace]*part{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		p, err := under(ns, name)
		if err != nil {
			return err
		}
		q := open[p.NS]
		op := a.storeOp(p, all[name], attrs[name])
		hasRoom := q != nil && len(q.Values) < dsv.MaxBatchOps && q.labeled < dsv.MaxLabeledOps &&
			q.size+op.Value.Len() <= dsv.MaxBatchBytes
		if !hasRoom {
			q = &part{EnvRequest: dsv.EnvRequest{Update: a.update, Answer: dsv.AnswerNothing}, ns: p.NS}
			open[p.NS], parts = q, append(parts, q)
		}
		q.Text, q.size = append(q.Text, "_=enc("+p.Key.String()+")\n"...), q.size+all[name].Len()
		q.Values = append(q.Values, op)
		if op.Metadata != nil {
			q.labeled++
		}
	}
	var rows []dsv.Reference
	var faults []dsv.Fault
	count := a.progress("checked", len(all))
	for _, q := range parts {
		try := q.EnvRequest
		for _, v := range q.Values { // has it ever existed?
			try.Text, try.DryRun = append(slices.Clip(try.Text), "_=secret("+v.Key.String()+"@1)\n"...), true
		}
		got, err := c.Env(ctx, q.ns, try, nil)
		if err != nil || len(got.References) != 2*len(q.Values) {
			return cmp.Or(err, error(errOtherFile))
		}
		for i, v := range q.Values {
			r, first := got.References[i], dsv.Code(got.References[len(q.Values)+i].State)
			r.Reference = dsv.Path{NS: q.ns, Key: v.Key}.String()
			f := dsv.Fault{Name: r.Reference, Code: dsv.CodeExists}
			switch {
			case first == dsv.CodeDenied || dsv.Code(r.State) == dsv.CodeDenied:
				f.Code, f.Detail = dsv.CodeDenied, "takes the verbs read and create, or update if it exists"
			case dsv.Code(r.State) == dsv.CodeExists:
				f.Detail = "exists already, with another value: --update gives it a new version"
			case r.State == dsv.RefNew && first != dsv.CodeNotFound && !a.update:
				f.Detail = "was deleted: --update makes it again"
			}
			if rows = append(rows, r); f.Detail != "" {
				faults = append(faults, f)
			}
		}
		count(len(q.Values))
	}
	if len(faults) > 0 {
		return dotenv.Refusal(from, faults)
	}
	if dry {
		return a.print(map[string]any{"secrets": rows}, func(w io.Writer) {
			for _, r := range rows {
				output.Row(w, r.State, r.Reference)
			}
		})
	}
	count, done := a.progress("stored", len(all)), 0
	for _, q := range parts {
		if _, err := c.Env(ctx, q.ns, q.EnvRequest, nil); err != nil {
			a.note("%d of %d are done before this. Run the same command again: it goes on from here", done, len(all))
			return err
		}
		done += len(q.Values)
		count(len(q.Values))
	}
	a.tellStored(rows, cmp.Or(ns, "/"))
	return nil
}

func secretCopy(a *app) *cobra.Command {
	var below, dry bool
	cmd := a.remote(&cobra.Command{
		Use: "copy FROM TO", Short: "Copy a secret, or all of a namespace", Args: args(2, 2), ValidArgsFunction: a.completeKeys,
		Long: `Copy the current value of a secret ([NS:]KEY), or of every secret of a namespace
(NS: with the colon). The history is not copied. An interrupted run can be
repeated.`,
		Example: "  dsvctl secret copy team-a/app:DB_PASSWORD team-a/jobs:\n  dsvctl secret copy --recursive team-a/staging: team-a/test:",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ctx := cmd.Context()
		from, whole := strings.CutSuffix(list[0], ":")
		to, sameKeys := strings.CutSuffix(list[1], ":")
		if whole && !sameKeys || below && !whole || from == "" || to == "" {
			return usage("a whole namespace is written with a colon at its end, in FROM and in TO: team-a/app:")
		}
		if below && strings.HasPrefix(to, from+"/") {
			return usage(to + " lies below " + from + ", so each run would copy the copy: take another namespace")
		}
		if whole {
			all, attrs, err := a.readAll(ctx, c, from, below)
			if err != nil {
				return err
			}
			return a.storeAll(ctx, c, from, to, all, attrs, dry)
		}
		source, err := a.path(from)
		if err != nil {
			return err
		}
		if sameKeys {
			to += ":" + source.Key.String()
		}
		target, err1 := a.path(to)
		found, err2 := a.get(ctx, c, source, 0)
		if err := cmp.Or(err1, err2); err != nil {
			return err
		}
		a.note("copying %s to %s", source, target)
		key := target.Key.String()
		return a.storeAll(ctx, c, from, target.NS.String(), secrets{key: found.Value}, map[string]attributes{key: attributesOf(found)}, dry)
	})
	cmd.Flags().BoolVarP(&below, "recursive", "r", false, "also the namespaces below")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "store nothing, and list what would be new, changed or the same")
	a.atFlag(cmd, "the values of that time")
	a.updateFlag(cmd)
	return cmd
}

func secretExport(a *app) *cobra.Command {
	var below bool
	cmd := a.remote(&cobra.Command{
		Use: "export FILE.json|FILE.yaml|FOLDER/|-", Short: "Write the values of a namespace in plaintext to a new file or folder", Args: args(1, 1),
		Long: `Write the values of a namespace in a form that dsvctl secret import reads: a
JSON or YAML object, or a folder with a file for each secret. In an object, a
secret of a sub-namespace is named sub/namespace:KEY. - writes JSON to standard
output, or YAML with -o yaml. JSON can hold only text.

An export is no backup: it has no history and is not encrypted. For a .env file,
use dsvctl env render.`,
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		to, ext := list[0], strings.ToLower(filepath.Ext(list[0]))
		asYAML := ext == ".yaml" || ext == ".yml" || to == "-" && a.set.Output == "yaml"
		if _, err := os.Lstat(filepath.Clean(to)); to != "-" && (err == nil || !asYAML && ext != ".json" && !strings.HasSuffix(to, "/")) {
			return usage("name a file or folder that is not there yet, and ends with .json, .yaml or /")
		}
		all, _, err := a.readAll(cmd.Context(), c, a.set.Namespace, below)
		if err != nil {
			return err
		}
		if strings.HasSuffix(to, "/") {
			return a.exportFolder(filepath.Clean(to), all)
		}
		values := map[string]*yaml.Node{}
		texts := map[string]string{}
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if texts[name] = string(all[name].Reveal()); !asYAML && !utf8.ValidString(texts[name]) {
				return usage(name + " is no text, which JSON cannot hold: export to YAML or to a folder")
			}
			values[name] = &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: texts[name]}
		}
		text, err := json.MarshalIndent(texts, "", "  ")
		if text = append(text, '\n'); asYAML {
			text, err = yaml.Marshal(values)
		}
		if err != nil {
			return err
		}
		file, err := outfile.Prepare(cmd.Context(), to, len(text), 0)
		if err != nil {
			return err
		}
		a.warnOfOutput(file)
		a.note("exporting %s", output.Some(len(all), "secret"))
		return file.Commit(text)
	})
	cmd.Flags().BoolVarP(&below, "recursive", "r", false, "also the namespaces below")
	a.atFlag(cmd, "the values of that time")
	a.consistencyFlag(cmd)
	return cmd
}

// exportFolder makes dir whole or not at all.
func (a *app) exportFolder(dir string, all secrets) error {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		path := strings.Split(strings.Replace(name, ":", "/", 1), "/")
		for i := 1; i < len(path); i++ {
			if _, clash := all[fieldName(path[:i])]; clash {
				return usage(fieldName(path[:i]) + " is a secret and a namespace, and a folder can hold only one of that name: export to a file")
			}
		}
	}
	temp, err := os.MkdirTemp(filepath.Dir(dir), ".dsv-export-")
	if err != nil {
		return outfile.CannotWrite(dir, err)
	}
	defer os.RemoveAll(temp)
	for name, v := range all {
		file := filepath.Join(temp, strings.Replace(name, ":", "/", 1))
		if _, err := os.Lstat(file); err == nil || strings.Contains("/"+strings.Replace(name, ":", "/", 1), "/.") ||
			strings.EqualFold(filepath.Base(file), "HEAD") { // git runs what the file config says, in .git or beside HEAD
			return usage(name + " would be in a hidden folder, could make one a git repository, or has the name of another secret or namespace: export to a file")
		}
		if err := cmp.Or(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, v.Reveal(), 0o600)); err != nil {
			return outfile.CannotWrite(filepath.Join(dir, name), err)
		}
	}
	a.note("exporting %s", output.Some(len(all), "secret"))
	return outfile.CannotWrite(dir, os.Rename(temp, dir))
}
