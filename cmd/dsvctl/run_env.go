package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/dotenv"
	"github.com/dsvault/dsv/internal/lists"
	"github.com/dsvault/dsv/internal/textfile"
)

// runFile reads the .env file, or makes one that names all secrets of the
// namespace, and keeps the names of only, if there are any.
func (a *app) runFile(ctx context.Context, c *client.Client, name string, only []string) (*envFile, error) {
	if name == "" {
		return a.namespaceFile(ctx, c, only)
	}
	e, err := a.readEnv(ctx, name)
	if err != nil {
		return nil, err
	}
	if len(only) > 0 {
		faults := lists.Pick(only, func(n string) (dsv.Fault, bool) {
			missing := !slices.ContainsFunc(e.file.Assignments(), func(x dotenv.Assignment) bool { return x.Name == n && !x.Alone })
			return dsv.Fault{Name: n, Code: dsv.CodeInvalid, Detail: "has no value in " + name + ": check how the name is written"}, missing
		})
		if len(faults) > 0 {
			return nil, dotenv.Refusal(name, faults)
		}
		e.file, e.only = e.file.Only(e.file.Needs(only)), only
	}
	if e.stores() {
		return nil, e.encLeft()
	}
	return e, nil
}

func (e *envFile) encLeft() error {
	return usage(e.name + " has enc() left: store it first with dsvctl env encrypt " + e.name + " --in-place")
}

// namespaceFile is a .env file with a secret() for each of names; none is all.
func (a *app) namespaceFile(ctx context.Context, c *client.Client, only []string) (*envFile, error) {
	ns, err := a.namespace()
	if err != nil {
		return nil, err
	}
	names := only
	if len(names) == 0 {
		if names, err = a.variableNames(ctx, c, append(slices.Clip(a.fallbacks), ns)); err != nil {
			return nil, err
		}
	}
	if len(names) > dotenv.MaxSecret {
		return nil, usage(fmt.Sprintf("%s gives %d secrets, and one command reads %d at most: name those that are needed, "+
			"with --only or in a .env file", ns, len(names), dotenv.MaxSecret))
	}
	var text strings.Builder
	for _, n := range names {
		if _, err := dsv.ParseKey(n); err != nil {
			return nil, err
		}
		if strings.Contains(n, "%") {
			return nil, usage(noVariable(n))
		}
		text.WriteString(n + "=secret(" + n + ")\n")
	}
	e, err := a.parseEnv(ns.String(), []byte(text.String()))
	if err != nil {
		return nil, err
	}
	e.made, e.ns, e.only = true, ns, only
	return e, nil
}

func noVariable(key string) string {
	return fmt.Sprintf("no variable can be named %s; in a .env file, write NAME=secret(%[1]s)", key)
}

// variableNames lists the keys of the namespaces that can name a variable.
func (a *app) variableNames(ctx context.Context, c *client.Client, spaces []dsv.Namespace) ([]string, error) {
	var names []string
	for _, ns := range spaces {
		all, err := a.names(ctx, c, ns.String(), false, dsv.ListOptions{Deleted: true})
		if dsv.KindOf(err) == dsv.KindDenied {
			a.note("a whole namespace takes the verb list; with --only or --env-file, read is enough")
		}
		if err != nil {
			return nil, err
		}
		all = a.onlyLive(all)
		if len(all) == 0 && len(spaces) > 1 {
			a.note("WARNING: there is no secret in %s: check the namespace", ns)
		}
		for _, n := range all {
			if strings.Contains(n.Key, "%") {
				a.note("left out: %s", noVariable(n.Key))
				continue
			}
			names = append(names, n.Key)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// supply is what a program gets.
type supply struct {
	env   []string
	files map[string]string // the value for each path
}

func (s supply) equal(other supply) bool {
	return slices.Equal(s.env, other.env) && maps.Equal(s.files, other.files)
}

// maxVariable is what Linux takes for one NAME=value.
const maxVariable = 128 << 10

const tooLarge = "too large for an environment, which takes 128 KiB each: pass some with --only, and large ones as files, with secret(NAME | file)"

// outgrows reports whether a program that could start with the environment before may not start with this one.
func (s supply) outgrows(before []string) bool {
	most := max(1<<20, len(strings.Join(before, ""))+1<<16) // Linux takes 2 MiB.
	return len(strings.Join(s.env, "")) > most ||
		slices.ContainsFunc(s.env, func(v string) bool { return len(v) >= maxVariable && !slices.Contains(before, v) })
}

// withoutOurs removes the variables of dsvctl, which may hold its token, from an environment.
func withoutOurs(env []string) []string {
	return slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, "DSV_") })
}

// inherited looks a variable up as the program would inherit it.
func inherited(name string) (string, bool) {
	value, ok := os.LookupEnv(name)
	return value, ok && !strings.HasPrefix(name, "DSV_")
}

// supply reads the secrets of e. The environment is ours without DSV_*, and the variables of e. The files are to lie in dir.
func (a *app) supply(ctx context.Context, c *client.Client, e *envFile, allow []string, dir string) (supply, error) {
	if e.made && len(e.file.References()) == 0 {
		return supply{}, &dsv.Error{Kind: dsv.KindNotFound, Code: dsv.CodeNotFound, Detail: "there is no secret in " + e.ns.String() + ": check the namespace"}
	}
	if faults := loaderFaults(e, allow); len(faults) > 0 {
		return supply{}, e.refuse(faults)
	}
	defer e.forget()
	if _, err := a.resolve(ctx, c, e, dotenv.Plan{}, dsv.EnvRequest{Answer: dsv.AnswerValues}); err != nil {
		return supply{}, err
	}
	files := map[string]string{}
	file := e.file.WithVariables(func(r dotenv.Ref) (dsv.Secret, bool) {
		value, ok := e.lookup(r)
		if !r.AsFile {
			return value, ok
		}
		path := filepath.Join(dir, fileName(r))
		files[path] = string(value.Reveal())
		return dsv.SecretOf([]byte(path)), ok
	}, inherited)
	if e.only != nil {
		file = file.Only(e.only)
	}
	variables, faults := file.Variables()
	if faults = append(faults, file.Unfilled()...); len(faults) > 0 {
		return supply{}, e.refuse(faults)
	}
	plain, _ := dotenv.ParseDialect("json") // in which nothing is filled in either
	a.tellLines("note", file.TwoWays(plain))
	a.tellLines("WARNING", file.Glued())
	a.tellReplaced(e, variables)
	if names := spoiltByNext(e.name, variables); len(names) > 0 {
		a.note("WARNING: Next.js reads %s too, and then puts something else in the place of the $ in %s: give the file a name that it does not read, like .env.dsv", e.name, strings.Join(names, ", "))
	}
	env := slices.DeleteFunc(withoutOurs(os.Environ()), func(s string) bool {
		name, _, _ := strings.Cut(s, "=")
		return slices.ContainsFunc(variables, func(v dotenv.Variable) bool { return v.Name == name })
	})
	env = append(env, lists.Map(variables, func(v dotenv.Variable) string { return v.Name + "=" + string(v.Value.Reveal()) })...)
	return supply{env, files}, nil
}

// tellReplaced names the variables that the program would else get from elsewhere, with another value: from
// the environment, or from a file like .env.test, which frameworks let the environment override.
func (a *app) tellReplaced(e *envFile, variables []dotenv.Variable) {
	tell := func(where, todo string, get func(string) (string, bool)) {
		names := lists.Pick(variables, func(v dotenv.Variable) (string, bool) {
			old, ok := get(v.Name)
			return v.Name, ok && old != string(v.Value.Reveal())
		})
		if len(names) > 0 {
			a.note("note: the program gets %s from %s, not from %s%s", strings.Join(names, ", "), e.name, where, todo)
		}
	}
	tell("the environment", "", os.LookupEnv)
	others, _ := filepath.Glob(".env.*") // fails for a bad pattern only
	for _, name := range others {
		if f := peek(name); f != nil && readByNext.MatchString(name) && !outfile.Same(name, e.name) {
			plain := f.PlainValues()
			tell(name, ". To let that file decide, pass the secrets alone, with --only", func(n string) (string, bool) {
				v, ok := plain[n]
				return string(v), ok
			})
		}
	}
}

// peekText reads a .env file beside the one at work. It returns nil for a pipe, or if it cannot.
func peekText(name string) (text []byte) {
	if st, err := os.Stat(name); err == nil && st.Mode().IsRegular() && st.Size() <= maxEnvFile {
		text, _ = textfile.Read(name)
	}
	return text
}

// peek parses such a file. It returns nil if that has a fault.
func peek(name string) *dotenv.File {
	f, _ := dotenv.Parse(peekText(name))
	return f
}

// readByNext are the files that Next.js and other frameworks look for. For each name in them Next.js fills variables
// in the value that the environment has.
var (
	readByNext = regexp.MustCompile(`^\.env(\.(development|production|test))?(\.local)?$`)
	nextFills  = regexp.MustCompile(`\$\{?\w|\\\$`)
)

// spoiltByNext lists the variables that Next.js changes, if it is there beside the file.
func spoiltByNext(file string, variables []dotenv.Variable) []string {
	if _, err := os.Stat(filepath.Join(filepath.Dir(file), "node_modules/@next/env")); err != nil || !readByNext.MatchString(filepath.Base(file)) {
		return nil
	}
	return lists.Pick(variables, func(v dotenv.Variable) (string, bool) { return v.Name, nextFills.Match(v.Value.Reveal()) })
}
