package leaks

import "testing"

func TestExceptPaths(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"*.xz", "a/b.xz", true},
		{"vendor/", "a/vendor/b", true},
		{"vendor", "vendors/b", false},
		{"a/b", "./a/b/c", true},
		{"a/b", "x/a/b", false},
		{"/a", "x/a", false},
		{"a/**/*.bin", "a/c.bin", true},
		{"a/**/*.bin", "a/b/b/c.bin", true},
		{".*", "../a", false},
		{"tmp", "/tmp/build/a", false},
		{"/tmp/build", "/tmp/build/a", true},
	} {
		if got := (ExceptPaths{c.pattern}).has(c.name); got != c.want {
			t.Errorf("%s for %s: %v", c.pattern, c.name, got)
		}
	}
}
