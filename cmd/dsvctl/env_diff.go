package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/dotenv"
)

func envDiff(a *app) *cobra.Command {
	var below bool
	cmd := a.remote(&cobra.Command{
		Use: "diff [OLD] FILE|NS:", Short: "Name the variables that differ; no value is shown", Args: args(1, 2),
		Long: `List the variables that FILE adds, changes or lacks, compared with OLD. Each
secret() is resolved first. Without OLD, FILE is compared with the secrets of
the namespace, or with itself at the time of --at. "removed" only means that
FILE lacks the variable: env encrypt deletes no secret.

In the place of either file, NS: with a colon stands for a whole namespace.

Exit codes: 0 no difference; 5 some difference.`,
		Example: "  dsvctl env diff team-a/staging: team-a/prod:\n  dsvctl env diff -n team-a/app .env.dsv .env\n  dsvctl env diff -n team-a/app .env.dsv --at yesterday",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		was, now, err := a.diffSides(cmd.Context(), c, list, below)
		if err != nil {
			return err
		}
		changes := map[string]string{}
		for name := range was {
			changes[name] = "removed"
		}
		for name, v := range now {
			if before, had := was[name]; !had {
				changes[name] = "added"
			} else if changes[name] = "changed"; before.Equal(v) {
				delete(changes, name)
			}
		}
		err = a.print(map[string]any{"changes": changes}, func(w io.Writer) {
			for _, name := range slices.Sorted(maps.Keys(changes)) {
				output.Row(w, changes[name], name)
			}
		})
		if err == nil && len(changes) > 0 {
			return exitError(exitConflict)
		}
		return err
	})
	cmd.Flags().BoolVarP(&below, "recursive", "r", false, "also compare the namespaces below an NS:")
	a.atFlag(cmd, "read OLD for that time")
	return cmd
}

// diffSide is a file or a namespace to compare.
type diffSide struct {
	file  *envFile // nil for a namespace
	ns    string
	below bool // with the namespaces below ns
}

func (a *app) diffSide(ctx context.Context, arg string) (diffSide, error) {
	_, err := os.Stat(arg)
	missing := arg != "-" && errors.Is(err, fs.ErrNotExist)
	if ns, ok := strings.CutSuffix(arg, ":"); ok && missing {
		_, err := dsv.ParseNamespace(ns)
		return diffSide{ns: ns}, err
	}
	if missing {
		return diffSide{}, usage(arg + ": no such file. For a namespace, write " + arg + ": with the colon")
	}
	file, err := a.readEnv(ctx, arg)
	return diffSide{file: file}, err
}

// diffSides returns the old and the new values that the arguments stand for.
func (a *app) diffSides(ctx context.Context, c *client.Client, list []string, below bool) (was, now secrets, err error) {
	next, err := a.diffSide(ctx, list[len(list)-1])
	old := next
	earlier := !a.at.IsZero()
	switch {
	case err != nil:
	case len(list) == 2:
		old, err = a.diffSide(ctx, list[0])
	case !earlier && next.file == nil:
		old.ns = a.set.Namespace
	case !earlier:
		old.file, err = a.namespaceFile(ctx, c, nil)
	case next.file == nil:
	case len(next.file.file.References()) == 0:
		err = usage(next.file.name + " has no secret(), so it was the same at any time: name a template before it")
	default:
		old.file, err = a.parseEnv(next.file.name, next.file.was)
	}
	if err != nil {
		return nil, nil, err
	}
	old.below, next.below = below, below
	was, missed, err := a.valuesOf(ctx, c, old, func(dsv.Fault) bool { return earlier })
	if err != nil {
		return nil, nil, err
	}
	a.at = instant{}
	now, _, err = a.valuesOf(ctx, c, next, func(f dsv.Fault) bool { // It was deleted since; if it never existed, it is misspelt.
		return earlier && len(list) == 1 && !slices.ContainsFunc(missed, func(m dsv.Fault) bool { return m.Name == f.Name })
	})
	return was, now, err
}

// valuesOf returns the variables of a side, as of a.at. It leaves out those whose secret does not exist and may be missing, and returns their faults.
func (a *app) valuesOf(ctx context.Context, c *client.Client, side diffSide, mayMiss func(dsv.Fault) bool) (map[string]dsv.Secret, []dsv.Fault, error) {
	e := side.file
	if e == nil {
		all, _, err := a.readAll(ctx, c, side.ns, side.below)
		return all, nil, err
	}
	e.at = a.at.Time
	if e.stores() {
		return nil, nil, e.encLeft()
	}
	got, err := a.resolve(ctx, c, e, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerValues, DryRun: true})
	if err != nil && (got.Faults == nil || slices.ContainsFunc(got.Faults, func(f dsv.Fault) bool { return f.Code != dsv.CodeNotFound || !mayMiss(f) })) {
		return nil, nil, err
	}
	absent := rand.Text() // stands for a secret that did not exist
	file := e.file.WithVariables(func(r dotenv.Ref) (dsv.Secret, bool) {
		if v, ok := e.lookup(r); ok {
			if r.AsFile && bytes.IndexByte(v.Reveal(), 0) >= 0 { // A file may hold what no variable can.
				v = dsv.SecretOf(hex.AppendEncode(nil, v.Reveal()))
			}
			return v, true
		}
		return dsv.SecretOf([]byte(absent)), true
	}, func(string) (string, bool) { return "", false })
	variables, faults := file.Variables()
	if len(faults) > 0 {
		return nil, nil, e.refuse(faults)
	}
	values := map[string]dsv.Secret{}
	for _, v := range variables {
		if !bytes.Contains(v.Value.Reveal(), []byte(absent)) {
			values[v.Name] = v.Value
		}
	}
	return values, got.Faults, nil
}
