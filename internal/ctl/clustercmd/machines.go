package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/exit"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/operator/bundle"
	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// SSHFlag adds --ssh to c. The function that it returns gives the SSH command to use.
func SSHFlag(a *cmdutil.App, c *cobra.Command) func() machine.SSH {
	given := c.Flags().String("ssh", "", "command that logs in to a machine, like 'ssh -l admin' (DSV_SSH)")
	return sync.OnceValue(func() machine.SSH {
		ssh := cmp.Or(machine.SSH(*given), machine.SSH(a.Getenv("DSV_SSH")), machine.DefaultSSH)
		sockets, err := os.MkdirTemp("/tmp", "dsvctl-ssh") // TMPDIR may be too long for the name of a socket.
		if err != nil {
			return ssh // Each step then logs in by itself.
		}
		cobra.OnFinalize(func() { _ = os.RemoveAll(sockets) })
		ssh, _ = ssh.Sharing(sockets) // After an error it is unchanged.
		return ssh
	})
}

// ThisMachine returns the machine below root, which reports its steps on standard output.
func ThisMachine(a *cmdutil.App, root string) (*machine.Machine, error) {
	return machine.At(root, func(format string, list ...any) {
		fmt.Fprintln(a.Steps(), output.Sanitize(fmt.Sprintf(format, list...)))
	})
}

// ChooseMachines returns the named machines, or else all that run a node or a keeper. It never returns a compromised
// one.
func ChooseMachines(a *cmdutil.App, r *setup.Directory, hosts []string) ([]setup.Machine, error) {
	all := r.Machines()
	hosts = lists.Map(hosts, strings.ToLower)
	for _, host := range hosts {
		if !slices.Contains(HostsOf(all), host) {
			return nil, cmdutil.Usage(fmt.Sprintf("the cluster has no machine %q: it has %s", host, strings.Join(HostsOf(all), ", ")))
		}
	}
	const compromisedFormat = "%s was stolen, and is skipped. If a machine that you trust has that address now, delete %s"
	var chosen []setup.Machine
	for _, m := range all {
		named := slices.Contains(hosts, m.Host)
		wanted := named || len(hosts) == 0 && m.RunsDSV()
		switch mark := r.CompromiseMarkOf(m); {
		case !wanted:
		case mark == "":
			chosen = append(chosen, m)
		case named:
			return nil, cmdutil.Usage(fmt.Sprintf("nothing was done: "+compromisedFormat, m.Host, mark))
		default:
			a.Note(compromisedFormat, m.Host, mark)
		}
	}
	return chosen, nil
}

// HostsOf returns the host names of machines.
func HostsOf(machines []setup.Machine) []string {
	return lists.Map(machines, func(m setup.Machine) string { return m.Host })
}

// Delivery sends archives to machines, and has dsvctl install them there.
type Delivery struct {
	SSH     machine.SSH
	Archive func(setup.Machine) ([]byte, error)
	Flags   []string // of `dsvctl install`
	Retry   string   // the command that repeats the delivery, without hosts; empty for one step of a longer command
	Quiet   bool     // hides what the machines print, but not their warnings and errors
	First   string   // a host that must succeed before the others get anything; empty for none

	// LacksShare is set if a machine has installed all but its backup job. If it is nil, such a machine has failed.
	LacksShare *atomic.Bool
}

// advice says how to go on after some hosts have failed.
func (d Delivery) advice(failed []string) string {
	if d.Retry == "" {
		return "run this again"
	}
	slices.Sort(failed)
	retry := append([]string{d.Retry}, d.Flags...)
	if ssh := d.SSH.AsGiven(); ssh != machine.DefaultSSH {
		retry = append(retry, "--ssh", setup.ShellWord(string(ssh)))
	}
	return "run: " + strings.Join(append(retry, failed...), " ")
}

// send has one host install an archive, and returns the lines to show of what it has printed.
func (d Delivery) send(ctx context.Context, host string, archive []byte) (printed string, _ error) {
	out, err := d.SSH.Dsvctl(ctx, host, archive, slices.Concat([]string{"install", "-"}, d.Flags)...)
	for line := range strings.Lines(string(out)) {
		if !d.Quiet || strings.HasPrefix(line, "WARNING") {
			printed += fmt.Sprintf("%s: %s\n", host, output.Sanitize(strings.TrimSpace(line)))
		}
	}
	if ended, ok := errors.AsType[*exec.ExitError](err); ok && ended.ExitCode() == exit.Degraded && d.LacksShare != nil {
		d.LacksShare.Store(true)
		return printed, nil
	}
	return printed, err
}

// Deliver sends to d.First and then to all other machines at once, and continues if some of those fail. It sends nothing
// unless each has an archive.
func Deliver(ctx context.Context, a *cmdutil.App, d Delivery, machines []setup.Machine) error {
	a.Waiting.Stop()
	var archives [][]byte
	for _, m := range machines {
		archive, err := d.Archive(m)
		if err != nil {
			return cmdutil.Usage(fmt.Sprintf("nothing was sent, because no bundle can be made for %s: %v", m.Host, err))
		}
		defer clear(archive)
		archives = append(archives, archive)
	}

	var mu sync.Mutex
	var failed []string
	deliver := func(i int, m setup.Machine) {
		printed, err := d.send(ctx, m.Host, archives[i])
		mu.Lock()
		defer mu.Unlock()
		fmt.Fprint(a.Steps(), printed)
		if err != nil {
			a.Note("%s: FAILED: %v", m.Host, err)
			failed = append(failed, setup.ShellWord(m.Host))
		}
	}
	first := slices.Index(HostsOf(machines), d.First)
	if first >= 0 {
		deliver(first, machines[first])
	}
	if len(failed) > 0 && len(machines) > 1 {
		a.Note("The other machines got nothing, since the first has failed. Fix that and run this again, or name the others as HOST.")
		return cmp.Or(ctx.Err(), error(exit.Error(exit.Unavailable)))
	}
	lists.Parallel(machines, func(i int, m setup.Machine) {
		if i != first {
			deliver(i, m)
		}
	})
	if len(failed) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}

	a.Note("%d of %s failed. Fix that, and %s", len(failed), output.Pluralize(len(machines), "machine"), d.advice(failed))
	if len(failed) == len(machines) {
		return exit.Error(exit.Unavailable)
	}
	return exit.Error(exit.Degraded)
}

// MachinesAt returns the cluster's machines that have one of the host names.
func MachinesAt(r *setup.Directory, hosts []string) []setup.Machine {
	return slices.DeleteFunc(r.Machines(), func(m setup.Machine) bool { return !slices.Contains(hosts, m.Host) })
}

// ReadBundle reads a bundle from a file, or from standard input for "-". The caller wipes it.
func ReadBundle(a *cmdutil.App, file string) (*bundle.Bundle, error) {
	from := a.Stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		from = f
	}
	b, err := bundle.Decode(from)
	if err != nil {
		return nil, cmdutil.Usage(fmt.Sprintf("%s: %v", from.Name(), err))
	}
	return b, nil
}
