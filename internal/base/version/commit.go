package version

import (
	"regexp"
	"runtime/debug"
)

// stamp is the commit where the go command records none. git archive replaces the placeholder (see .gitattributes),
// and tools/dist/build.sh sets the variable.
var stamp = "$Format:%H$"

// commitLength is how many digits of a commit name a build. A pseudo-version has as many.
const commitLength = 12

// commitOf returns the short commit of a build, or "" if it is unknown. info may be nil.
//
// The stamp goes first, because a source archive may be unpacked inside somebody else's repository.
func commitOf(stamp string, info *debug.BuildInfo) string {
	if len(stamp) >= commitLength && stamp[0] != '$' {
		return stamp[:commitLength]
	}
	if info == nil {
		return ""
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" && len(s.Value) >= commitLength {
			return s.Value[:commitLength]
		}
	}
	// go install gives a commit without a tag a pseudo-version, which ends in its time and its hash.
	if m := regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`).FindStringSubmatch(info.Main.Version); m != nil {
		return m[1]
	}
	return ""
}
