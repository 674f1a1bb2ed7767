package machine

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/dsvault/dsv/internal/operator/bundle"
)

// Files names files directly in a folder of another machine.
type Files struct {
	Folder string
	// Names is empty for all of them.
	Names []string
}

// Read returns one folder for each of wanted, with the regular files that a host has. It changes nothing there, and
// needs no DSV. The caller wipes private keys.
func (s SSH) Read(ctx context.Context, host string, wanted ...Files) ([]bundle.Folder, error) {
	lines := callLine("echo")
	for _, files := range wanted {
		names := files.Names
		if len(names) == 0 {
			names = []string{"."}
		}
		lines += callLine("read_folder", append([]string{files.Folder}, names...)...)
	}
	output, err := s.callBriefly(ctx, host, lines, nil)
	defer clear(output)
	if err != nil {
		return nil, err
	}
	var folders []bundle.Folder
	for line := range bytes.Lines(output) { // A login may print lines of its own.
		if encoded, ok := bytes.CutPrefix(line, []byte("folder ")); ok {
			folder, err := unpackFolder(encoded)
			if err != nil {
				return nil, fmt.Errorf("its files did not arrive whole: %w", err)
			}
			folders = append(folders, folder)
		}
	}
	if len(folders) != len(wanted) {
		return nil, errors.New("it did not send its files: its SSH login must run the command that it is given")
	}
	return folders, nil
}

func unpackFolder(encoded []byte) (bundle.Folder, error) {
	folder := bundle.Folder{}
	r := tar.NewReader(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(encoded)))
	for {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return folder, nil
		}
		if err != nil {
			return nil, err
		}
		name := path.Clean(header.Name)
		if header.Typeflag != tar.TypeReg || !bundle.ValidName(name) || header.Size > maxOutput {
			continue
		}
		folder[name] = make([]byte, header.Size)
		if _, err := io.ReadFull(r, folder[name]); err != nil {
			return nil, err
		}
	}
}

// DataFiles names files in the data directory of a node, given the data_dir of the topology.
func DataFiles(dataDir string, names ...string) Files {
	if !path.IsAbs(dataDir) {
		dataDir = defaultDataDir
	}
	return Files{Folder: dataDir, Names: names}
}

// NodeSettings is what an installation has taken from the topology for a node, and has written outside of its folder.
type NodeSettings struct {
	// DataDir is "" for that of the systemd unit.
	DataDir string
	// Job is nil if the machine has none.
	Job *bundle.BackupJob
}

// ReadNodeSettings returns the settings of the node on a host.
func (s SSH) ReadNodeSettings(ctx context.Context, host string) (NodeSettings, error) {
	settingsFile, credentialsFile := path.Base(jobSettingsFile), path.Base(jobCredentialsFile)
	folders, err := s.Read(ctx, host,
		Files{Folder: path.Join(unitFolder, Services[bundle.Node].Unit+".d"), Names: []string{dropInFile}},
		Files{Folder: jobFolder, Names: []string{settingsFile, credentialsFile}})
	if err != nil {
		return NodeSettings{}, err
	}
	found := NodeSettings{DataDir: valueAfter(folders[0][dropInFile], "Environment="+dataDirVar+"=")}
	if job := folders[1][settingsFile]; job != nil {
		found.Job = &bundle.BackupJob{Place: valueAfter(job, "OUT="), Credentials: string(folders[1][credentialsFile])}
		found.Job.Keep, err = time.ParseDuration(cmp.Or(valueAfter(job, "KEEP="), "0s"))
	}
	return found, err
}

// valueAfter returns the rest of the first line that has a beginning, or "".
func valueAfter(text []byte, beginning string) string {
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, beginning); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
