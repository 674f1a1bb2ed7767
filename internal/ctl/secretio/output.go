package secretio

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// OutFlags say where rendered values go.
type OutFlags struct{ Name, Mode string }

// Check refuses to write the values over their template. from is the template that was read, and template the one that
// the command writes, or "".
func (o *OutFlags) Check(from, template string) error {
	if from == "-" {
		from = "/dev/stdin"
	}
	switch {
	case o.Name == "" && o.Mode != "":
		return cmdutil.Usage("--mode applies to a file: give --out too")
	case o.Name == "" && outfile.Same("/dev/stdout", from):
		return cmdutil.Usage("standard output is redirected to the template " + from + ", which the values would overwrite: write to another file")
	case o.Name != "" && (outfile.Same(o.Name, from) || template != "" && outfile.Same(o.Name, template)):
		return cmdutil.Usage(o.Name + " is the template: the output would overwrite it. Give another name to --out")
	}
	if f := resolve.Peek(o.Name); f != nil && len(f.References()) > 0 {
		return cmdutil.Usage(o.Name + " has secret() or enc(), so it looks like a template, and the output would overwrite it. " +
			"Give another name to --out, or delete that file")
	}
	return nil
}

// Prepare returns the file of --out with room for size bytes, or nil for standard output.
func (o *OutFlags) Prepare(ctx context.Context, size int) (*outfile.File, error) {
	if o.Name == "" {
		return nil, nil
	}
	mode, err := strconv.ParseUint(cmp.Or(o.Mode, "0"), 8, 9)
	if err != nil || o.Mode != "" && mode&0o400 == 0 {
		return nil, cmdutil.Usage("--mode must be like 600, 640 or 440, and let the owner read")
	}
	if o.Mode == "" {
		if err := outfile.CheckPrivate(o.Name, ", or give --mode. Its current contents will be replaced"); err != nil {
			return nil, err
		}
	}
	return outfile.Prepare(ctx, o.Name, size, fs.FileMode(mode))
}

// WriteOut writes secret text to the file of --out, or else to standard output.
func WriteOut(ctx context.Context, a *cmdutil.App, out *OutFlags, text []byte) error {
	file, err := out.Prepare(ctx, 0) // Readers would see reserved room as a part of the old value.
	if err != nil {
		return err
	}
	if err := KeepPrivate(a, file); err != nil {
		return err
	}
	if file == nil {
		return a.Write(text)
	}
	return file.Commit(text)
}

// KeepPrivate closes a file to others before it gets secrets, if a shell has opened it. file is nil for standard output.
// It refuses a file that has content already, such as a log, whose readers must not lose it.
// A runner of GitHub Actions reads its own files, possibly as another user.
func KeepPrivate(a *cmdutil.App, file *outfile.File) error {
	f, open := a.Stdout.(*os.File)
	if file != nil {
		f, open = file.Stream(), file.Stream() != nil
	}
	if !open || a.Getenv("GITHUB_ACTIONS") == "true" || !outfile.OthersCanRead(f) {
		return nil
	}
	if info, err := f.Stat(); err == nil && info.Size() == 0 {
		_ = f.Chmod(0o600) // The result is checked, since Windows reports no failure.
	}
	if outfile.OthersCanRead(f) {
		return cmdutil.Usage("the values would go to a file that others can read: make it private, use --out FILE, or give export a FILE")
	}
	a.Note("note: the values go to a file that others could read, so it is made private")
	return nil
}

// AllowUsage is the usage of --allow for a command that writes variables.
const AllowUsage = "also write these variables, although they can make programs run other code (like NODE_OPTIONS)"

// NoteAmbiguousLines names the lines that not every program reads alike.
func NoteAmbiguousLines(a *cmdutil.App, rendered []byte) {
	note := func(who string, lines []dsv.Fault) {
		list := lists.Map(lines, func(u dsv.Fault) string { return u.Name + " (" + u.Detail + ")" })
		if len(list) > 0 {
			a.Note("note: %s would read these lines differently: %s. Use --format to write for one program", who, strings.Join(list, ", "))
		}
	}
	note("some programs", dotenv.Incompatible(rendered))
	note("docker --env-file or systemd", dotenv.IncompatibleInServices(rendered))
}

// MaskInGitHub writes the commands that make a runner of GitHub Actions hide values in its log.
func MaskInGitHub(runner io.Writer, values []dsv.Secret) {
	for _, v := range values {
		lines := strings.FieldsFunc(string(v.Reveal()), func(r rune) bool { return r == '\n' || r == '\r' })
		for _, l := range lines {
			if len(lines) == 1 || len(l) > 3 { // a bracket on a line of its own is no secret
				fmt.Fprintf(runner, "::add-mask::%s\n", strings.ReplaceAll(l, "%", "%25"))
			}
		}
	}
}
