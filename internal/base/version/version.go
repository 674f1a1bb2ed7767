// Package version tells which build of DSV is running.
package version

import (
	"runtime/debug"
)

// revisionLength is how many digits of a commit name a build.
const revisionLength = 12

// Software returns the name of this build: "dsv" and its commit, or else its module version, or else "devel".
func Software() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "dsv devel"
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= revisionLength {
			return "dsv " + s.Value[:revisionLength]
		}
	}
	if info.Main.Version != "" && info.Main.Version != "(devel)" {
		return "dsv " + info.Main.Version
	}
	return "dsv devel"
}

// Dependency returns the version of a module as go.mod requires it, also if a patched copy has replaced the module.
// It returns "" if the program does not record the module.
func Dependency(module string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, dep := range info.Deps {
		if dep.Path == module {
			return dep.Version
		}
	}
	return ""
}
