package contexts

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strconv"
)

// AddDev adds or renews the context of the development cluster in c.DevDir. It replaces none that a person has added.
func (f File) AddDev(ctx context.Context, c Context) (name string, isCurrent bool, err error) {
	err = f.Update(ctx, func(s *Set) error {
		name = s.devName(c.DevDir)
		if known := s.Contexts[name]; known.DevDir == c.DevDir { // The user may have changed its other settings.
			known.Addr = c.Addr
			c = known
		}
		f.Put(s, name, c)
		isCurrent = s.Current == name
		return nil
	})
	return name, isCurrent, err
}

// devName returns the name that the cluster in dir has, or else the first of dev, dev-2, … that is free.
func (s *Set) devName(dir string) string {
	for _, name := range s.Names() {
		if s.Contexts[name].DevDir == dir {
			return name
		}
	}
	name := "dev"
	for n := 2; !s.isFree(name); n++ {
		name = "dev-" + strconv.Itoa(n)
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
