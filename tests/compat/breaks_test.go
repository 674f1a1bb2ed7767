package compat

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/compat/release"
)

// breaksPage is the page of the manual that lists the breaks of release.Legacy.
const breaksPage = "docs/reference/breaks-from-0.1.md"

// acceptedBreak is something that release.Legacy offered, and that cannot stand beside what today's DSV offers.
type acceptedBreak struct {
	pattern string // a regular expression for the beginning of the reported lines
	name    string // a name that breaksPage must contain
}

// acceptedBreaks lists the breaks of release.Legacy, by the comparison that reports them.
var acceptedBreaks = map[string][]acceptedBreak{
	"go": {
		{`dsv\.StoreID: changed from \[16\]byte to \[32\]byte$`, "StoreID"},
		{`client\.Status\.[KNW]: moved into an embedded struct`, "embedded `Quorum`"},
		{`client\.Member: no longer comparable$`, "`Member` cannot be compared"},
		{`client\.Status\.Node: changed from string to .*NodeID$`, "Status.Node"},
		{`client\.Member\.Node: changed from string to .*NodeID$`, "Member.Node"},
		{`client\.Holder\.Node: changed from string to .*NodeID$`, "Holder.Node"},
		{`client\.Keeper\.Keeper: changed from string to .*NodeID$`, "Keeper.Keeper"},
		{`client\.Member\.RTT: changed from float64 to .*Millis$`, "Member.RTT"},
		{`client\.Log\.OldestWait: changed from float64 to .*Millis$`, "Log.OldestWait"},
		{`client\.Partition\.Partition: changed from int to .*Partition$`, "Partition.Partition"},
	},
	"http": {
		{`POST /v1/tokens( |$)`, "POST /v1/tokens"},
		{`DELETE /v1/tokens/\{id\}( |$)`, "DELETE /v1/tokens/{id}"},
	},
	"metrics": {
		{`dsv_http_refused_total$`, "dsv_http_refused_total"},
	},
}

func TestManualNamesAcceptedBreaks(t *testing.T) {
	release.Require(t)
	page, err := os.ReadFile(filepath.Join(release.Root(t), breaksPage))
	if err != nil {
		t.Fatal(err)
	}
	for _, breaks := range acceptedBreaks {
		for _, b := range breaks {
			if !strings.Contains(string(page), b.name) {
				t.Errorf("%s does not name the break of %s", breaksPage, b.name)
			}
		}
	}
}

// compareReleases fails the test for each line that breaks returns for a supported release. For release.Legacy, the
// lines must be exactly those that acceptedBreaks lists for the comparison.
func compareReleases(t *testing.T, comparison string, breaks func(t *testing.T, old *release.Release) []string) {
	release.Require(t)
	t.Parallel()
	for _, old := range release.Tested() {
		t.Run(old.Name, func(t *testing.T) {
			report(t, breaks(t, old))
		})
	}
	t.Run(release.Legacy.Name, func(t *testing.T) {
		lines := breaks(t, release.Legacy)
		for _, accepted := range acceptedBreaks[comparison] {
			before := len(lines)
			lines = slices.DeleteFunc(lines, regexp.MustCompile("^(?:"+accepted.pattern+")").MatchString)
			if len(lines) == before {
				t.Errorf("%s is no longer broken: remove it from acceptedBreaks, so that it is guarded", accepted.pattern)
			}
		}
		report(t, lines)
	})
}

func report(t *testing.T, breaks []string) {
	t.Helper()
	if len(breaks) > 0 {
		t.Errorf("the tree has lost or changed:\n%s", strings.Join(breaks, "\n"))
	}
}

// expectBreak fails the test unless one of breaks contains want. It shows that a comparison can fail.
func expectBreak(t *testing.T, breaks []string, want string) {
	t.Helper()
	if !strings.Contains(strings.Join(breaks, "\n"), want) {
		t.Errorf("the comparison does not report %q, only %q", want, breaks)
	}
}

// facts is a set of statements about one version, such as "dsvctl secret put --exact".
type facts map[string]bool

// without returns the facts of f that other lacks, sorted.
func (f facts) without(other facts) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f)), func(fact string) bool { return other[fact] })
}

// must fails the test on an error.
func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
