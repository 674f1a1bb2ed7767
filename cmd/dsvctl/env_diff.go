package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/dotenv"
)

func envDiff(a *app) *cobra.Command {
	cmd := a.remote(&cobra.Command{
		Use: "diff [OLD] FILE", Short: "Name the variables that differ; no value is shown", Args: args(1, 2),
		Long: `List the variables that FILE adds, changes or lacks, compared with OLD. Each
secret() is resolved first. Without OLD, FILE is compared with the secrets of
the namespace, or with itself at the time of --at. "removed" only means that
FILE lacks the variable: env encrypt deletes no secret.

Exit codes: 0 no difference; 5 some difference.`,
		Example: "  dsvctl env diff -n team-a/app .env.dsv .env\n  dsvctl env diff -n team-a/app .env.dsv --at yesterday",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ctx := cmd.Context()
		next, err := a.readEnv(ctx, list[len(list)-1])
		var old *envFile
		switch {
		case err != nil:
		case len(list) == 2:
			old, err = a.readEnv(ctx, list[0])
		case a.at.IsZero():
			old, err = a.namespaceFile(ctx, c, nil)
		case len(next.file.References()) == 0:
			err = usage(next.name + " has no secret(), so it was the same at any time: name a template before it")
		default:
			old, err = a.parseEnv(next.name, next.was)
		}
		if err != nil {
			return err
		}
		next.at = time.Time{}
		was, missed, err1 := a.valuesOf(ctx, c, old, func(dsv.Fault) bool { return !a.at.IsZero() })
		now, _, err2 := a.valuesOf(ctx, c, next, func(f dsv.Fault) bool { // it was deleted since; if it never existed, it is misspelt
			return !a.at.IsZero() && len(list) == 1 && !slices.ContainsFunc(missed, func(m dsv.Fault) bool { return m.Name == f.Name })
		})
		if err := cmp.Or(err1, err2); err != nil {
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
				row(w, changes[name], name)
			}
		})
		if err == nil && len(changes) > 0 {
			return exitError(exitConflict)
		}
		return err
	})
	a.atFlag(cmd, "read OLD for that time")
	return cmd
}

// valuesOf returns the variables of a file. It leaves out those whose secret does not exist and may be missing, and returns their faults.
func (a *app) valuesOf(ctx context.Context, c *client.Client, e *envFile, mayMiss func(dsv.Fault) bool) (map[string]dsv.Secret, []dsv.Fault, error) {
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
