package vaultpolicy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
)

var extensions = []string{".hcl", ".json", ".policy"}

// ReadFiles reads policies from files, and from the files of folders that have one of the usual extensions. A policy
// has the name of its file, without that extension. The error names every file that is wrong.
func ReadFiles(names []string, note func(format string, args ...any)) (*Source, error) {
	source := &Source{Policies: map[string]Policy{}}
	fileOf := map[string]string{}
	var faults []error
	for _, name := range names {
		files, err := filesAt(name, note)
		faults = append(faults, err)
		for _, file := range files {
			policy, _ := policyOf(file)
			if other, taken := fileOf[policy]; taken {
				faults = append(faults, fmt.Errorf("%s and %s would both be the policy %s: rename one", other, file, policy))
			}
			fileOf[policy] = file
			source.Policies[policy], err = readFile(file)
			faults = append(faults, err)
		}
	}
	return source, errors.Join(faults...)
}

// policyOf returns the name of a file's policy, and whether the file has one of the usual extensions.
func policyOf(file string) (name string, usual bool) {
	name = strings.ToLower(filepath.Base(file))
	if extension := filepath.Ext(name); slices.Contains(extensions, extension) {
		return strings.TrimSuffix(name, extension), true
	}
	return name, false
}

// filesAt returns the policy files of a folder, or else the name itself.
func filesAt(name string, note func(string, ...any)) (files []string, _ error) {
	if info, err := os.Stat(name); err != nil || !info.IsDir() {
		return []string{name}, nil
	}
	entries, err := os.ReadDir(name)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		file := filepath.Join(name, entry.Name())
		switch _, usual := policyOf(file); {
		case strings.HasPrefix(entry.Name(), "."):
		case usual && !entry.IsDir():
			files = append(files, file)
		default:
			note("note: %s was not read: name it if it has policies", file)
		}
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("the folder %s has no file that ends in %s", name, strings.Join(extensions, " or "))
	}
	return files, nil
}

func readFile(name string) (Policy, error) {
	text, err := textfile.ReadAtMost(name, maxPolicy)
	if err != nil {
		return Policy{}, err
	}
	policy, err := Parse(text)
	if err != nil {
		return Policy{}, fmt.Errorf("%s: %w", name, err)
	}
	return policy, nil
}
