package setup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/dial"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// Directory is the directory of a cluster, opened for one command. The operator's other packages work through it.
type Directory struct {
	Dir string
	// Topology is that of cluster.yaml. A change stays in memory until WriteTopology is called.
	Topology Topology
	// Out receives an account of what the command does.
	Out io.Writer
	// Dial reaches the brokers and nodes; nil is the network.
	Dial dial.Func
	// Logger is for the log's client; nil is silent.
	Logger *slog.Logger

	unlock          func() error
	made            int           // how many files and folders this command has made
	certificateLife time.Duration // 0 is DefaultCertificateLife
	backupConfig    *meta.Config  // the CONFIG of a backup, if this command has made the directory for a restore
}

// Open locks the directory of a cluster that Run has made, for one command. The command writes what it does to out.
// The caller closes the directory.
func Open(dir string, out io.Writer) (*Directory, error) {
	d, err := View(dir)
	if err != nil {
		return nil, err
	}
	d.Out = out
	if err := d.lockDir(); err != nil {
		return nil, err
	}
	t, err := readStored(d.Layout()) // another command may have changed it just now
	if t == nil || err != nil {
		return nil, errors.Join(cmp.Or(err, fs.ErrNotExist), d.Close())
	}
	d.Topology = *t
	return d, nil
}

// View is Open for a command that only reads. It takes no lock, and is not closed.
func View(dir string) (*Directory, error) {
	t, err := readStored(Layout{dir})
	if t == nil || err != nil {
		return nil, cmp.Or(err, failure.Conflict(dir, "is not the directory of a cluster: dsvctl init makes one"))
	}
	return &Directory{Dir: dir, Topology: *t, Out: io.Discard}, nil
}

// Layout returns the paths in the directory.
func (d *Directory) Layout() Layout { return Layout{d.Dir} }

// Close unlocks the directory.
func (d *Directory) Close() error { return d.unlock() }

// Printf writes one line to Out.
func (d *Directory) Printf(format string, a ...any) { _, _ = fmt.Fprintf(d.Out, format+"\n", a...) }

// noteMade reports a file or folder that was made.
func (d *Directory) noteMade(path string) {
	if rel, err := filepath.Rel(d.Dir, path); err == nil {
		path = rel
	}
	d.Printf("made  %s", path)
	d.made++
}

// write makes or replaces a file, and reports it. A file that has this text is left as it is. Its
// folder may be gone: it was carried to its machine.
func (d *Directory) write(path string, text []byte, mode fs.FileMode) error {
	old, err := textfile.ReadBytes(path, textfile.MaxSize)
	defer clear(old)
	if err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err = os.MkdirAll(filepath.Dir(path), 0o700); err == nil {
		err = identity.WriteAtomic(path, text, mode)
	}
	if err == nil {
		d.noteMade(path)
	}
	return err
}

// WriteYAML is write for v as YAML, below the comment head.
func (d *Directory) WriteYAML(path, head string, v any) error {
	text := crypt.Must(yaml.Marshal(v))
	return d.write(path, append([]byte(head), text...), 0o600)
}

// copyFile is write for the text of another file.
func (d *Directory) copyFile(from, to string) error {
	text, err := textfile.ReadBytes(from, textfile.MaxSize)
	if err != nil {
		return failure.File(from, err)
	}
	defer clear(text)
	return d.write(to, text, 0o600)
}

// WriteTopology saves Topology in cluster.yaml.
func (d *Directory) WriteTopology() error {
	d.Topology.Audience = d.Topology.storedAudience()
	return d.WriteYAML(d.Layout().Topology(), "# The topology of this cluster. Written by dsvctl init, which reads it when it is run again.\n", d.Topology)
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
			return failure.File(path, err)
		case e.IsDir() || path == filepath.Join(l.Dir, lockFile) || strings.HasPrefix(e.Name(), "."+TopologyFile): // of a run that was killed
			return nil
		}
		return failure.Conflict(l.Dir, "holds files but no "+TopologyFile+": use an empty directory, or that of a cluster made by init")
	})
}

const lockFile = ".lock"

// lockDir locks the directory until Close is called or the process ends.
func (d *Directory) lockDir() (err error) {
	d.unlock, err = disk.Lock(filepath.Join(d.Dir, lockFile))
	if errors.Is(err, disk.ErrInUse) {
		return failure.Conflict(d.Dir, "is in use by another dsvctl. If that one only waits, stop it, and run it again later")
	}
	return failure.File(d.Dir, err)
}

// OperatorConfig returns the members and the log, with the operator's certificate and Kafka login.
func (d *Directory) OperatorConfig() config.Config {
	c := d.Topology.NodeConfig(Node{})
	c.Identity = Identity(d.Layout().Operator())
	c.Log.Kafka = kafkaIn(d.Layout().Operator(), d.Topology.Log.Kafka)
	return c
}

// Exists reports whether there is a file or folder at path.
func Exists(path string) bool { _, err := os.Stat(path); return err == nil }
