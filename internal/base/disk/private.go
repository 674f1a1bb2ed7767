package disk

import "os"

// WritePrivate replaces a file in one step, by one that only its owner can read.
func WritePrivate(path string, data []byte) error {
	f, err := NewPending(path, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = f.Cleanup() }()
	if _, err := f.Write(data); err != nil {
		return err
	}
	return f.CloseAtomicallyReplace()
}

// OpenToOthers reports whether a file exists, and other users than its owner have access to it.
func OpenToOthers(path string) bool {
	info, err := os.Stat(path)
	return err == nil && Perm(path, info)&0o077 != 0
}
