package contexts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
)

// learnedState is what contexts have found out about their clusters.
// It has a file of its own, because release 0.4 refuses unknown keys in contexts.yaml.
type learnedState struct {
	// Protected is keyed by canonical address, so that the contexts of one cluster share it.
	Protected map[string]dsv.Protected `yaml:"protected,omitempty"`
	Pins      map[string]pin           `yaml:"fingerprints,omitempty"` // by the name of the context
}

// pin links the fingerprint that a context has saved automatically to the one that the user gave it.
type pin struct {
	Given string `yaml:"given"`
	Saved string `yaml:"saved"`
}

// LearnedPath returns the file in which contexts keep what they learn, or "" if the user has no home directory.
func (f File) LearnedPath() string {
	if f.path == "" {
		return ""
	}
	return filepath.Join(filepath.Dir(f.path), "learned.yaml")
}

// loadLearned skips the keys of later releases. The maps of its result are never nil.
func (f File) loadLearned() (learnedState, error) {
	var stored learnedState
	text, err := textfile.Read(f.LearnedPath())
	if err == nil {
		err = yaml.Unmarshal(text, &stored)
	}
	l := learnedState{Protected: map[string]dsv.Protected{}, Pins: map[string]pin{}}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return l, fmt.Errorf("%s cannot be read: delete it, and dsvctl will rebuild it: %w", f.LearnedPath(), err)
	}
	maps.Copy(l.Protected, stored.Protected)
	maps.Copy(l.Pins, stored.Pins)
	return l, nil
}

// updateLearned writes the file if change alters it. The caller holds the lock.
func (f File) updateLearned(change func(learnedState)) error {
	l, err := f.loadLearned()
	if err != nil {
		return err
	}
	before, _ := yaml.Marshal(l) // Maps of strings always encode.
	change(l)
	after, _ := yaml.Marshal(l)
	if slices.Equal(before, after) {
		return nil
	}
	return disk.WritePrivate(f.LearnedPath(), after)
}

// keepOnly drops what belongs to no context of a set.
func (l learnedState) keepOnly(s Set) {
	maps.DeleteFunc(l.Protected, func(addr string, _ dsv.Protected) bool { return !s.hasAddr(addr) })
	maps.DeleteFunc(l.Pins, func(name string, p pin) bool { return s.Contexts[name].Fingerprint != p.Saved })
}

func (s *Set) hasAddr(addr string) bool {
	return slices.ContainsFunc(s.Names(), func(name string) bool { return s.Contexts[name].Addr.Covers(Addrs{addr}) })
}

// Protected returns the prefixes that any context knows to be protected at one of the addresses.
func (f File) Protected(at Addrs) (all dsv.Protected, _ error) {
	l, err := f.loadLearned()
	for _, addr := range at.Canonical() {
		all = all.With(l.Protected[addr]...)
	}
	return all, err
}

// LearnProtected adds prefixes for those of the addresses that a context has.
// It never drops a prefix, since a gateway could conceal a protection in order to get a value.
func (f File) LearnProtected(ctx context.Context, at Addrs, prefixes dsv.Protected) error {
	s, err := f.Load()
	if err != nil {
		return err
	}
	known, err := f.loadLearned()
	if err != nil {
		return err
	}
	behind := slices.DeleteFunc(at.Canonical(), func(addr string) bool {
		return !s.hasAddr(addr) || slices.Equal(known.Protected[addr], known.Protected[addr].With(prefixes...))
	})
	if len(behind) == 0 {
		return nil
	}
	return f.locked(ctx, func() error {
		return f.updateLearned(func(l learnedState) {
			for _, addr := range behind {
				l.Protected[addr] = l.Protected[addr].With(prefixes...)
			}
		})
	})
}

// AdvanceFingerprint replaces a context's fingerprint by a newer one that its members have confirmed. It fails if the
// context has got a third one meanwhile.
func (f File) AdvanceFingerprint(ctx context.Context, name, old, newer string) error {
	return f.Update(ctx, func(s *Set) error {
		c := s.Contexts[name]
		if c.Fingerprint == newer {
			return nil
		}
		if c.Fingerprint != old {
			return errors.New("it was changed meanwhile")
		}
		c.Fingerprint = newer
		s.Contexts[name] = c
		given := f.GivenFingerprint(name, old)
		return f.updateLearned(func(l learnedState) { l.Pins[name] = pin{Given: given, Saved: newer} })
	})
}

// GivenFingerprint returns the fingerprint from which a context has advanced to current, or else current itself.
func (f File) GivenFingerprint(name, current string) string {
	l, _ := f.loadLearned() // Without the file, only the current one is known.
	if p := l.Pins[name]; p.Saved == current {
		return p.Given
	}
	return current
}
