// Package userdir says where DSV keeps a user's own files.
package userdir

import "path/filepath"

// Config returns the path of a file of settings, or "" if the user has no home directory.
func Config(getenv func(string) string, name string) string {
	return find(getenv, "XDG_CONFIG_HOME", ".config", name)
}

// State is Config for what belongs to this machine alone. People copy and publish their settings, but not this.
func State(getenv func(string) string, name string) string {
	return find(getenv, "XDG_STATE_HOME", ".local/state", name)
}

func find(getenv func(string) string, xdg, inHome, name string) string {
	switch {
	case filepath.IsAbs(getenv(xdg)):
		return filepath.Join(getenv(xdg), "dsv", name)
	case getenv("HOME") != "":
		return filepath.Join(getenv("HOME"), inHome, "dsv", name)
	}
	return ""
}
