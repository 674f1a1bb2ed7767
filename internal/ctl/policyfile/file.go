package policyfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/yamlfile"
)

// File is the policy that a cluster, or one prefix in it, is to have.
type File struct {
	Items []Item // roles, issuers and then bindings, each sorted
	// sections records for each type whether the file has its section, even an empty one.
	sections map[string]bool

	prefix auth.Prefix
	owners map[auth.Prefix]bool // of the items that the file governs
}

// Document is the content of a file, before any check.
type Document struct {
	Roles    map[string]RoleSpec    `yaml:"roles"`
	Issuers  map[string]IssuerSpec  `yaml:"issuers"`
	Bindings map[string]BindingSpec `yaml:"bindings"`
}

// Values is one text or a list of them.
type Values []string

// UnmarshalYAML takes each scalar as it is written, so that true and 1.10 stay texts.
func (v *Values) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind == yaml.ScalarNode {
		*v = Values{n.Value}
		return nil
	}
	return new(yamlfile.Decoder).Decode(n, (*[]string)(v))
}

// Read reads the file of a prefix, in YAML or JSON. For the whole cluster's file, prefix is [auth.Everything].
// The error names every invalid item.
func Read(name string, prefix auth.Prefix) (*File, error) {
	text, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	doc, err := decode(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for issuer, spec := range doc.Issuers {
		spec.dir = filepath.Dir(name)
		doc.Issuers[issuer] = spec
	}
	f := &File{sections: map[string]bool{}, prefix: prefix}
	err = errors.Join(
		addSection(f, auth.RoleType, doc.Roles),
		addSection(f, auth.IssuerType, doc.Issuers),
		addSection(f, auth.BindingType, doc.Bindings),
	)
	if err == nil {
		err = cmp.Or(f.setOwners(), f.checkReferences())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return f, nil
}

func decode(text []byte) (doc Document, _ error) {
	root, err := yamlfile.Document(text)
	if root == nil {
		return doc, cmp.Or(err, errors.New("it is empty"))
	}
	if err := checkNotBlank(root); err != nil {
		return doc, err
	}
	err = new(yamlfile.Decoder).Decode(root, &doc)
	return doc, err
}

// checkNotBlank refuses a key without a value, as a template leaves it. "branch:" would admit every branch.
func checkNotBlank(n *yaml.Node) error {
	blankScalar := n.Kind == yaml.ScalarNode && (n.Value == "" || n.ShortTag() == "!!null")
	if blankScalar || n.Kind == yaml.SequenceNode && len(n.Content) == 0 {
		return fmt.Errorf("line %d: a value is missing. Leave the key out, or write {} for an empty mapping", n.Line)
	}
	for _, child := range n.Content {
		if err := checkNotBlank(child); err != nil {
			return err
		}
	}
	return nil
}

// Spec is a RoleSpec, an IssuerSpec or a BindingSpec.
type Spec interface {
	Item(path string) (Item, error)
}

func addSection[S Spec](f *File, settingType string, specs map[string]S) error {
	f.sections[settingType] = specs != nil
	var faults []error
	for _, path := range slices.Sorted(maps.Keys(specs)) {
		item, err := specs[path].Item(path)
		if err != nil {
			// The cause is not wrapped, or dsvctl would print the first *dsv.Error alone.
			faults = append(faults, fmt.Errorf("%s %.140s: %v", settingType, path, err))
		}
		f.Items = append(f.Items, item)
	}
	return errors.Join(faults...)
}

func (f *File) checkReferences() error {
	declared := byRef(f.Items)
	var faults []error
	for _, item := range f.Items {
		for _, needed := range item.Needs {
			if _, ok := declared[needed]; !ok && f.governs(needed) {
				faults = append(faults, fmt.Errorf("%v: the file has no %v%s", item.Ref, needed, f.hint()))
			}
		}
	}
	return errors.Join(faults...)
}

func byRef(items []Item) map[Ref]Item {
	index := make(map[Ref]Item, len(items))
	for _, item := range items {
		index[item.Ref] = item
	}
	return index
}
