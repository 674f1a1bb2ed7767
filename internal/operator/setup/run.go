package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/identity"
)

// Options of Run.
type Options struct {
	// Dir is the directory of the cluster. It is made if it is missing.
	Dir string
	// Topology may be zero if Dir has one already.
	Topology Topology
	// People who can open the nodes after everything was off, as SetPeople reads them. "" is
	// DefaultPeople, or those that Dir has.
	People string
	// CertificateLife is for how long certificates are valid; 0 is DefaultCertificateLife.
	CertificateLife time.Duration
	// Restore lists backups of nodes, which all fit one fingerprint. Their cluster is made again, with new keys.
	Restore []Backup
	// Practice marks the restored cluster as one that runs beside its original.
	Practice bool
	// Offline only writes files: no topics, no records, no token.
	Offline bool
	// Bundles also writes a bundle for each machine.
	Bundles bool
	// Timeout bounds the work on the log; default one minute.
	Timeout time.Duration
	// Dial reaches the brokers and nodes; nil is the network.
	Dial dial.Func
	// Logger of the log's client; nil is silent.
	Logger *slog.Logger
}

// DefaultTimeout bounds the work on the log.
const DefaultTimeout = time.Minute

// Run makes a cluster and writes a line to out for each thing that it made. After an error
// it can be run again and continues where it stopped.
//
// Errors are KindInvalid for a wrong topology, KindConflict if the directory or the log
// belongs to another cluster or is in use by another Run, and KindUnavailable if the brokers
// cannot be reached.
func Run(ctx context.Context, o Options, out io.Writer) error {
	o.Timeout = cmp.Or(o.Timeout, DefaultTimeout)
	r := &Runner{Options: o, lay: Layout{o.Dir}, out: out}
	if len(o.Restore) > 0 {
		return r.restoreByHand()
	}
	if err := r.makeDirectory(); err != nil {
		return err
	}
	defer r.unlock()
	if !o.Offline {
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		r.say("log   asking %s, for up to %s", strings.Join(r.t.Log.Brokers, ", "), o.Timeout)
		if r.Bundles && r.t.bundlesBrokers() && !exists(r.lay.Bundles()) {
			r.say("log   if dsvctl install is to start these brokers, press Ctrl-C and add --offline")
		}
		if err := r.log(ctx); err != nil {
			return err
		}
	}
	if o.Bundles { // A bundle says whether the log is there, so it comes last.
		if err := r.writeBundles(); err != nil {
			return err
		}
	}
	r.tellMachines()
	r.tellOperators()
	err := r.tellPeople()
	if err == nil && o.Offline && !exists(r.lay.Token()) { // with a token, the log was made before
		r.say("offline: nothing was written to the log; run init again without --offline when the brokers are up, before any node starts")
		if r.Bundles && r.t.bundlesBrokers() {
			r.say("With the package dsv-kafka on the brokers' machines, dsvctl install --dir %s does all that.", ShellWord(r.Dir))
		}
	}
	return err
}

// makeDirectory makes all files that are missing. Unless it fails, it leaves the directory locked.
func (r *Runner) makeDirectory() error {
	if err := r.begin(); err != nil {
		return err
	}
	for _, warning := range r.Topology.Warnings {
		r.say("WARNING: in the topology, %s", warning)
	}
	err := r.files()
	if err != nil {
		_ = r.unlock()
	}
	return err
}

// Open locks the directory of a cluster that Run has made, for one command. That writes to out what it
// does. The caller closes it.
func Open(dir string, out io.Writer) (*Runner, error) {
	r, err := View(dir)
	if err != nil {
		return nil, err
	}
	r.out = out
	if err := r.lockDir(); err != nil {
		return nil, err
	}
	t, err := readStored(r.lay) // another command may have changed it just now
	if t == nil || err != nil {
		return nil, errors.Join(cmp.Or(err, fs.ErrNotExist), r.Close())
	}
	r.t = *t
	return r, nil
}

// Close unlocks the directory.
func (r *Runner) Close() error { return r.unlock() }

// Runner runs a command in the directory of a cluster. Where a method takes a key, that is one of the operator's.
type Runner struct {
	Options
	lay    Layout
	t      Topology // in force
	unlock func() error
	out    io.Writer
	made   int // files and folders

	backups map[dsv.NodeID]Backup // Options.Restore, by node
	asOf    time.Time             // see completeUntil
}

func (r *Runner) say(format string, a ...any) { _, _ = fmt.Fprintf(r.out, format+"\n", a...) }

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// ShellWord quotes s for a shell, if it has to.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// note reports a file or folder that was made.
func (r *Runner) note(path string) {
	if rel, err := filepath.Rel(r.Dir, path); err == nil {
		path = rel
	}
	r.say("made  %s", path)
	r.made++
}

// write makes or replaces a file, and reports it. A file that has this text is left as it is. Its
// folder may be gone: it was carried to its machine.
func (r *Runner) write(path string, text []byte, mode fs.FileMode) error {
	old, err := textfile.ReadBytes(path, textfile.MaxSize)
	defer clear(old)
	if err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
		err = identity.WriteWhole(path, text, mode)
	}
	if err == nil {
		r.note(path)
	}
	return err
}

// writeYAML is write for v as YAML, below the comment head.
func (r *Runner) writeYAML(path, head string, v any) error {
	text := crypt.Must(yaml.Marshal(v))
	return r.write(path, append([]byte(head), text...), 0o600)
}

// copyFile is write for the text of another file.
func (r *Runner) copyFile(from, to string) error {
	text, err := textfile.ReadBytes(from, textfile.MaxSize)
	if err != nil {
		return local(from, err)
	}
	defer clear(text)
	return r.write(to, text, 0o600)
}

// begin makes and locks the directory, and reads or writes its topology.
func (r *Runner) begin() error {
	old, err := readStored(r.lay)
	if err != nil {
		return err
	}
	if old == nil && len(r.Topology.Nodes) == 0 {
		return dsv.Invalid("dir", "names "+r.Dir+", which has no "+topologyFile+": check it, or give the nodes of a new cluster")
	}
	if len(r.Topology.Nodes) > 0 {
		if err := r.Topology.Check(); err != nil {
			return err
		}
	}
	if old == nil && len(r.Restore) == 0 {
		r.tellChoices(&r.Topology)
		if err := r.Topology.checkProposal(); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(r.Dir, 0o700); err != nil {
		return local(r.Dir, err)
	}
	if err = r.lockDir(); err != nil {
		return err
	}
	switch old, err = readStored(r.lay); { // another command may have changed it just now
	case err != nil:
	case old != nil:
		err = r.resume(*old)
	default:
		if r.t, err = r.Topology, r.Topology.checkKafka(); err == nil {
			err = r.writeTopology()
		}
	}
	if err != nil {
		_ = r.unlock()
	}
	return err
}

// resume uses the stored topology. It refuses one that differs in more than the managed settings.
func (r *Runner) resume(old Topology) error {
	r.t = old
	asked := r.Topology
	if len(asked.Nodes) == 0 {
		return nil
	}
	if len(r.Restore) == 0 {
		asked.Fingerprint = old.Fingerprint
	}
	if coversAll(old.Protected, asked.Protected) { // dsvctl protect may have added some since.
		asked.Protected = old.Protected
	}
	if asked.Cluster.ID == "" {
		asked.Cluster.ID, asked.Config = old.Cluster.ID, old.Config
	}
	asked.keepPartitions(old.Log.Partitions)
	asked.Log.Kafka.ManagedSettings = old.Log.Kafka.ManagedSettings
	if !bytes.Equal(crypt.Must(yaml.Marshal(asked)), crypt.Must(yaml.Marshal(old))) {
		return conflict(r.lay.Topology(), "differs from the requested topology, which cannot change after a cluster is made: "+
			"leave the topology out to continue with the one in the file, or use another directory")
	}
	return r.adoptManaged(r.Topology.Log.Kafka.ManagedSettings)
}

func (r *Runner) writeTopology() error {
	return r.writeYAML(r.lay.Topology(), "# The topology of this cluster. Written by dsvctl init, which reads it when it is run again.\n", r.t)
}

// readStored returns the topology of a directory, nil if that is new. It refuses a
// directory that has other files and no topology; empty folders may be mounts.
func readStored(l Layout) (*Topology, error) {
	if err := config.RefuseOldDirectory(l.Dir); err != nil {
		return nil, err
	}
	if t, err := LoadTopology(l.Topology()); !errors.Is(err, fs.ErrNotExist) {
		return &t, err
	}
	return nil, filepath.WalkDir(l.Dir, func(path string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			return local(path, err)
		case e.IsDir() || path == filepath.Join(l.Dir, lockFile) || strings.HasPrefix(e.Name(), "."+topologyFile): // of a run that was killed
			return nil
		}
		return conflict(l.Dir, "holds files but no "+topologyFile+": use an empty directory, or that of a cluster made by init")
	})
}

const lockFile = ".lock"

// lockDir locks the directory until r.unlock is called or the process ends.
func (r *Runner) lockDir() (err error) {
	r.unlock, err = disk.Lock(filepath.Join(r.Dir, lockFile))
	if errors.Is(err, disk.ErrInUse) {
		return conflict(r.Dir, "is in use by another dsvctl. If that one only waits, stop it, and run it again later")
	}
	return local(r.Dir, err)
}

func conflict(path, detail string) error {
	return &dsv.Error{Kind: dsv.KindConflict, Code: dsv.CodeExists, Path: path, Detail: detail}
}

// local says that a file or folder cannot be used. It is nil for nil.
func local(path string, err error) error {
	if err == nil {
		return nil
	}
	return &dsv.Error{Kind: dsv.KindInvalid, Code: dsv.CodeInvalid, Path: path, Detail: "cannot be used", Err: err}
}
