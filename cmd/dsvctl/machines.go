package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// sshFlag adds --ssh to c. The function that it returns tells the command to use.
func (a *app) sshFlag(c *cobra.Command) func() machine.SSH {
	given := c.Flags().String("ssh", "", "command that logs in to a machine, like 'ssh -l admin' (DSV_SSH)")
	return func() machine.SSH {
		return cmp.Or(machine.SSH(*given), machine.SSH(a.getenv("DSV_SSH")), machine.DefaultSSH)
	}
}

// thisMachine returns the machine below root, which reports its steps on standard output.
func (a *app) thisMachine(root string) (*machine.Machine, error) {
	return machine.At(root, func(format string, list ...any) {
		fmt.Fprintln(a.steps(), output.Shown(fmt.Sprintf(format, list...)))
	})
}

// chooseMachines returns the named machines, or else all that run a node or a keeper. It never returns a stolen one.
func (a *app) chooseMachines(r *setup.Directory, hosts []string) ([]setup.Machine, error) {
	all := r.Machines()
	hosts = lists.Map(hosts, strings.ToLower)
	for _, host := range hosts {
		if !slices.Contains(hostsOf(all), host) {
			return nil, usage(fmt.Sprintf("the cluster has no machine %q: it has %s", host, strings.Join(hostsOf(all), ", ")))
		}
	}
	const stolen = "%s was stolen, and is left out. If a machine that you trust has that address now, delete %s"
	var chosen []setup.Machine
	for _, m := range all {
		named := slices.Contains(hosts, m.Host)
		wanted := named || len(hosts) == 0 && m.RunsDSV()
		switch mark := r.TheftMark(m); {
		case !wanted:
		case mark == "":
			chosen = append(chosen, m)
		case named:
			return nil, usage(fmt.Sprintf("nothing was done: "+stolen, m.Host, mark))
		default:
			a.note(stolen, m.Host, mark)
		}
	}
	return chosen, nil
}

func hostsOf(machines []setup.Machine) []string {
	return lists.Map(machines, func(m setup.Machine) string { return m.Host })
}

// delivery sends archives to machines, and has dsvctl install them there.
type delivery struct {
	ssh     machine.SSH
	archive func(setup.Machine) ([]byte, error)
	flags   []string // of `dsvctl install`
	retry   string   // the command that repeats the delivery, without hosts; empty for one step of a longer command
	quiet   bool     // hides what the machines print, but not their errors
}

// advice says how to go on after some hosts have failed.
func (d delivery) advice(failed []string) string {
	if d.retry == "" {
		return "run this again"
	}
	slices.Sort(failed)
	retry := append([]string{d.retry}, d.flags...)
	if d.ssh != machine.DefaultSSH {
		retry = append(retry, "--ssh", setup.ShellWord(string(d.ssh)))
	}
	return "run: " + strings.Join(append(retry, failed...), " ")
}

// deliver serves all machines at once, and goes on if some fail. It sends nothing unless each has an archive.
func (a *app) deliver(ctx context.Context, d delivery, machines []setup.Machine) error {
	a.waiting.End()
	var archives [][]byte
	for _, m := range machines {
		archive, err := d.archive(m)
		if err != nil {
			return usage(fmt.Sprintf("nothing was sent, because %s can have no bundle: %v", m.Host, err))
		}
		defer clear(archive)
		archives = append(archives, archive)
	}

	var mu sync.Mutex
	var failed []string
	lists.AtOnce(machines, func(i int, m setup.Machine) {
		out, err := d.ssh.Dsvctl(ctx, m.Host, archives[i], slices.Concat([]string{"install", "-"}, d.flags)...)
		mu.Lock()
		defer mu.Unlock()
		if d.quiet {
			out = nil
		}
		for line := range strings.Lines(string(out)) {
			fmt.Fprintf(a.steps(), "%s: %s\n", m.Host, output.Shown(strings.TrimSpace(line)))
		}
		if err != nil {
			a.note("%s: FAILED: %v", m.Host, err)
			failed = append(failed, setup.ShellWord(m.Host))
		}
	})
	if len(failed) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}

	a.note("%d of %s failed. Mend that, and %s", len(failed), output.Some(len(machines), "machine"), d.advice(failed))
	if len(failed) == len(machines) {
		return exitError(exitUnavailable)
	}
	return exitError(exitDegraded)
}
