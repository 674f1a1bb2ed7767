package transfer

import (
	"bytes"
	"cmp"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/secretfile"
)

// ReadFolder takes each file of a folder as a secret, and each folder in it as a namespace.
// It reads no file before it knows that all of them together are within the limits.
func (in *Importer) ReadFolder(dir string) error {
	found := &folderListing{dir: dir}
	if err := in.listFolder(found, ""); err != nil {
		return err
	}
	for _, file := range found.files {
		if err := in.readFolderFile(file); err != nil {
			return err
		}
	}
	return nil
}

// folderListing has the files of a folder that are to be imported.
type folderListing struct {
	dir     string
	files   []folderFile
	entries int // of any kind
	size    int64
}

type folderFile struct {
	path   string
	name   string // as --except and --allow spell it
	secret string // the name without the dot of a hidden file, since no key begins with one
}

func (l *folderListing) checkLimits() error {
	const advice = ", the limit for one import: import it in parts, or leave some out with --except"
	switch {
	case l.entries > secretfile.MaxEntries:
		return dsv.Invalid("", l.dir+" has more than 250,000 files and folders"+advice)
	case l.size > secretfile.MaxSize:
		return dsv.Invalid("", l.dir+" has more than 64 MiB in all"+advice)
	}
	return nil
}

var hiddenPath = regexp.MustCompile(`/\.[^.]`) // Kubernetes' own entries, such as ..data, do not match.

// systemFile matches what Kubernetes, git or an operating system puts into a folder.
var systemFile = regexp.MustCompile(`^(?:\.\.(?:data|data_tmp|\d{4}_.*)|\.git(?:ignore|keep|attributes)?|` +
	`\.DS_Store|\._.*|\.localized|\.Spotlight-V100|\.fseventsd|\.TemporaryItems|\.Trash(?:es|-\d+)|\.directory|(?i:thumbs\.db|desktop\.ini))$`)

// listFolder follows links, as Kubernetes mounts secrets with them.
func (in *Importer) listFolder(found *folderListing, sub string) error {
	dir := found.dir
	entries, err := os.ReadDir(filepath.Join(dir, sub))
	found.entries += len(entries)
	for _, entry := range entries {
		if err = cmp.Or(err, found.checkLimits()); err != nil {
			return err
		}
		file, name := filepath.Join(dir, sub, entry.Name()), joinName(sub, entry.Name())
		key, isHidden := strings.CutPrefix(entry.Name(), ".")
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
			err = in.listFolder(found, path.Join(sub, entry.Name()))
		case !info.Mode().IsRegular() || info.Size() > dsv.MaxValue:
			in.addFault(0, file, "is not a regular file of at most 1 MiB: leave it out with --except")
		default:
			found.files = append(found.files, folderFile{path: file, name: name, secret: joinName(sub, key)})
			found.size += info.Size()
		}
	}
	return cmp.Or(err, found.checkLimits())
}

func (in *Importer) readFolderFile(file folderFile) error {
	b, err := os.ReadFile(file.path)
	if err != nil {
		return err
	}
	if detail := in.Guard.Fault(file.name, b); detail != "" {
		in.addFault(0, file.path, detail)
		return nil
	}
	if textfile.IsLine(textfile.WithoutLineEnd(b)) && bytes.HasSuffix(b, []byte("\n")) {
		in.Note("note: the line end of %s is part of its value", file.path)
	}
	if textfile.IsUTF16Value(b) || bytes.HasPrefix(b, []byte("\ufeff")) {
		in.Note("note: %s has a byte order mark, and is stored byte for byte: save it as plain UTF-8 if programs expect that", file.path)
	}
	in.add(0, file.secret, b)
	return nil
}
