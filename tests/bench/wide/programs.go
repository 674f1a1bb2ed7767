package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// execute runs a program without the user's settings, and keeps its output.
func (t *trial) execute(cmd *exec.Cmd) (err error) {
	var stderr bytes.Buffer
	cmd.Dir = t.dir
	cmd.Stderr = &stderr
	cmd.Env = []string{
		"PATH=" + os.Getenv("PATH"),
		"PYTHONPATH=" + os.Getenv("PYTHONPATH"),
		"HOME=" + t.dir,
		"DSV_ADDR=" + strings.Join(t.cluster.Endpoints(), ","),
		"DSV_CA=" + t.cluster.Layout().CACert(),
		"DSV_TOKEN_FILE=" + t.cluster.Layout().Token(),
		"DSV_ADMIN_TOKEN_FILE=" + t.cluster.Layout().AdminToken(),
		"VAULT_ADDR=" + t.cluster.Endpoint(0),
		"VAULT_CACERT=" + t.cluster.Layout().CACert(),
		"VAULT_TOKEN=" + t.token,
	}
	if t.output, err = cmd.Output(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd.Args[1:], err, stderr.Bytes()[max(stderr.Len()-600, 0):])
	}
	return nil
}

// name is unique to the trial.
func (t *trial) name() string { return "trial" + strconv.Itoa(t.trials) }

// ctl runs dsvctl. TREE, NAME and MARK stand for the tree, the name of the trial, and the time that mark has noted.
func ctl(line string) step {
	return func(t *trial) error {
		args := strings.NewReplacer("TREE", t.tree, "NAME", t.name(), "MARK", t.mark.String()).Replace(line)
		t.overhead += t.start
		return t.execute(t.cluster.Ctl(t.ctx, strings.Fields(args)...))
	}
}

func mark(t *trial) error {
	t.mark = dsv.Time{Time: time.Now()}
	return nil
}

// printedNames takes the secrets from a list in JSON.
func printedNames(t *trial) error {
	var list dsv.Names
	err := json.Unmarshal(t.output, &list)
	for _, name := range list.Names {
		t.found(name.Namespace, name.Key, "")
	}
	return err
}

// printedObject takes the secrets from an export in JSON.
func printedObject(t *trial) error {
	var values map[string]string
	err := json.Unmarshal(t.output, &values)
	for _, s := range t.secrets {
		if value, found := values[s.name()]; found {
			t.found(s.namespace(t.tree), s.key, value)
		}
	}
	return err
}

// writeFile writes the file NAME.extension, with a line for each secret.
func writeFile(extension string, line func(secret) string) step {
	return func(t *trial) error {
		text := strings.Join(lists.Map(t.secrets, line), "\n") + "\n"
		return os.WriteFile(filepath.Join(t.dir, t.name()+"."+extension), []byte(text), 0o600)
	}
}

// rotateFile writes NAME.yaml, which gives each secret a random value.
func rotateFile(t *trial) error {
	entries := lists.Map(t.secrets, func(s secret) string { return "  " + s.path(t.tree) + ": {every: 30d, random: {}}\n" })
	return os.WriteFile(filepath.Join(t.dir, t.name()+".yaml"), []byte("secrets:\n"+strings.Join(entries, "")), 0o600)
}

// addContext names the cluster NAME, so that it can be the source of an import too.
func addContext(t *trial) error {
	layout := t.cluster.Layout()
	return t.execute(t.cluster.Ctl(t.ctx, "context", "add", t.name(),
		"--addr", strings.Join(t.cluster.Endpoints(), ","), "--ca", layout.CACert(), "--token-file", layout.Token()))
}

// leak has a new token read all secrets. The token has the name of the trial.
func leak(t *trial) error {
	if err := ctl("token create NAME --prefix TREE --verb reader --ttl 1h --out NAME.token")(t); err != nil {
		return err
	}
	token, err := os.ReadFile(filepath.Join(t.dir, t.name()+".token"))
	if err != nil {
		return err
	}
	thief := *t.site
	thief.client, err = client.New(client.Config{Endpoints: t.cluster.Endpoints(), CAFile: t.cluster.Layout().CACert(), Token: client.TokenOf(token)})
	if err != nil {
		return err
	}
	defer thief.client.Close()
	return isStored(thief.newTrial(t.ctx, t.tree))
}

// library runs a program in libraries/. That reads a job, and prints the seconds of its calls with what they have found.
func library(interpreter, file, call string) step {
	return func(t *trial) error {
		began := time.Now()
		batches := lists.Map(chunks(t.secrets, dsv.MaxBatchOps), func(part []secret) object {
			secrets := lists.Map(part, func(s secret) []string { return []string{s.key, s.value} })
			return object{"namespace": part[0].namespace(t.tree), "secrets": secrets}
		})
		job, err := json.Marshal(object{"call": call, "tree": t.tree, "callers": callers, "batches": batches})
		if err != nil {
			return err
		}
		cmd := exec.CommandContext(t.ctx, interpreter, programs.InRoot("tests/bench/wide/libraries", file))
		cmd.Stdin = bytes.NewReader(job)
		if err := t.execute(cmd); err != nil {
			return err
		}
		var answer struct {
			Seconds float64
			Found   map[string]string
		}
		err = json.Unmarshal(t.output, &answer)
		t.got = answer.Found
		t.overhead = time.Since(began) - time.Duration(answer.Seconds*float64(time.Second))
		return err
	}
}

func python(call string) step { return library("python3", "calls.py", call) }

func node(call string) step { return library("node", "calls.mjs", call) }

// findsLeaks accepts the exit code with which a scan reports a find.
func findsLeaks(scan step) step {
	return func(t *trial) error {
		err := scan(t)
		if ended, is := errors.AsType[*exec.ExitError](err); is && ended.ExitCode() == exit.Conflict {
			return nil
		}
		return err
	}
}
