//go:build !hooks

package hook

// Enabled reports whether this build has the tag "hooks".
const Enabled = false
