package config

import "github.com/dsvault/dsv/internal/base/address"

// checkDial checks that others can dial addr. If seen is not nil, addr must not be in it, and is added with its path.
func checkDial(f *Faults, path, addr string, seen map[string]string) {
	if err := address.CheckDial(addr); err != nil {
		f.Add(path, "%v", err)
	}
	switch {
	case f.Has(path):
	case seen[addr] != "":
		f.Add(path, "%q is also %s: addresses must differ", addr, seen[addr])
	case seen != nil:
		seen[addr] = path
	}
}

func checkListen(f *Faults, path, addr string) {
	if err := address.CheckListen(addr); err != nil {
		f.Add(path, "%v", err)
	}
}
