// Package version tells which build of DSV is running.
package version

import (
	"runtime/debug"
)

// Software returns the name and the revision of this build.
func Software() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" && len(s.Value) >= 12 {
				return "dsv " + s.Value[:12]
			}
		}
		if v := info.Main.Version; v != "" && v != "(devel)" {
			return "dsv " + v
		}
	}
	return "dsv devel"
}
