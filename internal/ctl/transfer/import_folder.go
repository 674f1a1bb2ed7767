package transfer

import (
	"bytes"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/outfile"
)

// ReadFolder takes each file of a folder as a secret, and each folder in it as a namespace.
func (in *Importer) ReadFolder(dir string) error { return in.readFolder(dir, "") }

var hiddenPath = regexp.MustCompile(`/\.[^.]`) // Kubernetes' own entries, such as ..data, do not match.

// systemFile matches what Kubernetes, git or an operating system puts into a folder.
var systemFile = regexp.MustCompile(`^(?:\.\.(?:data|data_tmp|\d{4}_.*)|\.git(?:ignore|keep|attributes)?|` +
	`\.DS_Store|\._.*|\.localized|\.Spotlight-V100|\.fseventsd|\.TemporaryItems|\.Trash(?:es|-\d+)|\.directory|(?i:thumbs\.db|desktop\.ini))$`)

// readFolder follows links, as Kubernetes mounts secrets with them.
func (in *Importer) readFolder(dir, sub string) error {
	entries, err := os.ReadDir(filepath.Join(dir, sub))
	for _, entry := range entries {
		file, name := filepath.Join(dir, sub, entry.Name()), joinName(sub, entry.Name())
		key, isHidden := strings.CutPrefix(entry.Name(), ".")
		var b []byte
		top, _, _ := outfile.Resolve(dir)
		target, _, _ := outfile.Resolve(file)
		below, isInside := strings.CutPrefix(filepath.ToSlash(target), filepath.ToSlash(top)+"/")
		if isHidden {
			below = strings.TrimSuffix(below, entry.Name())
		}
		switch info, bad := os.Stat(file); {
		case in.except().match(name), bad == nil && info.IsDir() && in.except().matchTree(path.Join(sub, entry.Name())):
		case systemFile.MatchString(entry.Name()):
		case isHidden && bad == nil && info.IsDir():
			in.addFault(0, file, "is a hidden folder: leave it out with --except "+name+", and import it by itself if you need it")
		case isHidden && !in.Guard.Names(name):
			in.addFault(0, file, "is hidden: leave it out with --except "+name+", or store it as "+key+" with --allow "+name)
		case bad != nil:
			err = bad
		case !isInside || hiddenPath.MatchString("/"+below):
			in.addFault(0, file, "is a link out of the folder, or to something hidden: copy that file into it")
		case info.IsDir() && strings.Count(sub, "/") < dsv.MaxSegments:
			err = in.readFolder(dir, path.Join(sub, entry.Name()))
		case !info.Mode().IsRegular() || info.Size() > dsv.MaxValue:
			in.addFault(0, file, "is not a regular file of at most 1 MiB: leave it out with --except")
		default:
			b, err = os.ReadFile(file)
			if detail := in.Guard.Fault(name, b); detail != "" {
				in.addFault(0, file, detail)
				break
			}
			if textfile.IsLine(textfile.WithoutLineEnd(b)) && bytes.HasSuffix(b, []byte("\n")) {
				in.Note("note: the line end of %s is part of its value", file)
			}
			if textfile.IsUTF16Value(b) || bytes.HasPrefix(b, []byte("\ufeff")) {
				in.Note("note: %s has a byte order mark, and is stored byte for byte: save it as plain UTF-8 if programs expect that", file)
			}
			in.add(0, joinName(sub, key), b) // No key begins with a dot.
		}
		if err != nil {
			break
		}
	}
	return err
}
