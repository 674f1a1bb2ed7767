// Package deb reads what a Debian package of DSV says about itself. It needs no dpkg, since a workstation may run
// any system.
package deb

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strconv"

	"pault.ag/go/debian/deb"
	"pault.ag/go/debian/version"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/format"
)

// The names of DSV's packages.
const (
	DSV   = "dsv"
	Kafka = "dsv-kafka"
)

// anyArchitecture is the architecture of a package that fits every machine.
const anyArchitecture = "all"

// Package is a package file.
type Package struct {
	Path         string
	Name         string // DSV or Kafka
	Version      string
	Architecture string
	// Level is the highest format level that the nodes of the package understand. It is 0 for Kafka.
	Level  format.Level
	SHA256 string
}

// Fits reports whether a machine of a Debian architecture can install the package.
func (p Package) Fits(architecture string) bool {
	return p.Architecture == anyArchitecture || p.Architecture == architecture
}

// IsOlderThan reports whether dpkg sorts the package before a version. It is false if either is malformed.
func (p Package) IsOlderThan(other string) bool {
	own, ownErr := version.Parse(p.Version)
	later, laterErr := version.Parse(other)
	return ownErr == nil && laterErr == nil && version.Compare(own, later) < 0
}

// ReadAll reads package files. It refuses two files for the same machine, and versions of one package that differ.
func ReadAll(paths []string) ([]Package, error) {
	var all []Package
	for _, path := range paths {
		p, err := Read(path)
		if err != nil {
			return nil, err
		}
		for _, other := range all {
			if other.Name == p.Name && (other.Version != p.Version || other.Architecture == p.Architecture) {
				return nil, dsv.Invalid("--package", fmt.Sprintf("names %s twice, as %s and as %s: give one of them", p.Name, other.Path, p.Path))
			}
		}
		all = append(all, p)
	}
	return all, nil
}

// Read reads a package file, and refuses one that is cut short or is not DSV's.
func Read(path string) (Package, error) {
	p, err := read(path)
	if pathErr, ok := errors.AsType[*os.PathError](err); ok {
		err = pathErr.Err
	}
	if err != nil {
		return p, dsv.Invalid("--package", fmt.Sprintf("cannot take %s: %v", path, err))
	}
	return p, nil
}

func read(path string) (Package, error) {
	info, err := os.Stat(path)
	if err != nil {
		return Package{}, err
	}
	if !info.Mode().IsRegular() {
		return Package{}, errors.New("it is not a plain file")
	}
	f, err := os.Open(path)
	if err != nil {
		return Package{}, err
	}
	defer f.Close()
	fields, err := readControl(io.NewSectionReader(f, 0, info.Size()))
	if err != nil {
		return Package{}, err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return Package{}, err
	}
	p := Package{
		Path:         path,
		Name:         fields["Package"],
		Version:      fields["Version"],
		Architecture: fields["Architecture"],
		SHA256:       hex.EncodeToString(sum.Sum(nil)),
	}
	switch {
	case p.Name != DSV && p.Name != Kafka:
		return p, fmt.Errorf("it is the package %.40q, and not %s or %s", p.Name, DSV, Kafka)
	case !isVersion(p.Version) || !isVersion(p.Architecture):
		return p, errors.New("it has no valid version or architecture")
	case p.Name == DSV:
		p.Level, err = levelOf(fields)
	}
	return p, err
}

var isVersion = regexp.MustCompile(`^[\w.+:~-]{1,100}$`).MatchString

// levelOf returns the level that a package states.
func levelOf(fields map[string]string) (format.Level, error) {
	level, err := strconv.ParseUint(fields["DSV-Level"], 10, 32)
	if err != nil {
		return 0, errors.New("it states no format level, as before release 0.6, so install it by hand: see docs/operate/upgrade-older.md#go-back")
	}
	return format.Level(level), nil
}

var errDamaged = errors.New("it is not a Debian package, or is cut short or damaged: download it again")

// readControl returns the fields of a package's control file. The library's errors quote the file, so none is passed on.
func readControl(file *io.SectionReader) (map[string]string, error) {
	if !isWhole(file) {
		return nil, errDamaged
	}
	archive, err := deb.Load(file, "")
	if err != nil {
		return nil, errDamaged
	}
	defer archive.Close()
	return archive.Control.Values, nil
}

// isWhole reports whether the members of an archive fill it exactly. The library does not notice that the last one is
// cut short, and never ends if one has a negative size.
func isWhole(file *io.SectionReader) bool {
	members, err := deb.LoadAr(file)
	if err != nil {
		return false
	}
	for {
		member, err := members.Next()
		if err != nil || member.Size < 0 {
			return false
		}
		_, offset, _ := member.Data.Outer()
		if end := offset + member.Size + member.Size%2; end >= file.Size() { // Each member is padded to an even size.
			return end == file.Size()
		}
	}
}
