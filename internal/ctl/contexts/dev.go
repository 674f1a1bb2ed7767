package contexts

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strconv"
)

// AddDev adds or updates the context of the development cluster in c.DevDir.
// It never replaces a context that the user has added.
func (f File) AddDev(ctx context.Context, c Context) (name string, isCurrent bool, err error) {
	err = f.Update(ctx, func(s *Set) error {
		name = s.devName(c)
		if known := s.Contexts[name]; known.DevDir == c.DevDir { // The user may have changed its other settings.
			known.Addr = c.Addr
			known.Fingerprint = c.Fingerprint
			c = known
		}
		f.Put(s, name, c)
		isCurrent = s.Current == name
		_ = f.updateLearned(func(l learnedState) { // Another cluster may have had these ports. A faulty file has nothing to forget.
			for _, addr := range c.Addr.Canonical() {
				delete(l.Protected, addr)
			}
		})
		return nil
	})
	return name, isCurrent, err
}

// devName returns the name that the cluster of c has, or else the first of dev, dev-2, … that is free.
// Its context for end-to-end mode is a second one, named dev-e2e.
func (s *Set) devName(c Context) string {
	pinned := c.Fingerprint != ""
	for _, name := range s.Names() {
		if known := s.Contexts[name]; known.DevDir == c.DevDir && (known.Fingerprint != "") == pinned {
			return name
		}
	}
	base := "dev"
	if pinned {
		base = "dev-e2e"
	}
	name := base
	for n := 2; !s.isFree(name); n++ {
		name = base + "-" + strconv.Itoa(n)
	}
	return name
}

// isFree reports whether no context has a name, or only that of a development cluster whose directory is gone.
func (s *Set) isFree(name string) bool {
	c, taken := s.Contexts[name]
	if c.DevDir == "" {
		return !taken
	}
	_, err := os.Stat(c.DevDir)
	return errors.Is(err, fs.ErrNotExist)
}
