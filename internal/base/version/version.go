// Package version tells which build of DSV is running.
package version

import (
	"runtime/debug"
	"sync"
)

// Release is the number of this release, as a semantic version. The packages take it from this line, and
// TestReleaseNumbersAgree names the files that repeat it.
const Release = "0.7.0"

// Build returns Release, and the commit as build metadata if it is known: "1.2.0+0123456789ab".
func Build() string {
	return build()
}

var build = sync.OnceValue(func() string {
	info, _ := debug.ReadBuildInfo()
	if commit := commitOf(stamp, info); commit != "" {
		return Release + "+" + commit
	}
	return Release
})

// Software returns "dsv" and Build. It is only for display: releases up to 0.3 have only a commit in it, and a node's
// format level says what it understands.
func Software() string {
	return "dsv " + Build()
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
