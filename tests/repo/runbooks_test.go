package repo

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

const runbookIndex = "docs/runbooks/README.md"

// runbooks returns the text of each runbook by its path, and the text of their index.
func runbooks(t *testing.T) (pages map[string]string, index string) {
	t.Helper()
	pages = repositoryFiles(t, func(file string) bool { return path.Dir(file) == path.Dir(runbookIndex) })
	index = pages[runbookIndex]
	delete(pages, runbookIndex)
	if len(pages) == 0 {
		t.Fatal("no runbook found: the test looks in the wrong place")
	}
	return pages, index
}

// TestRunbooksStartWithWhatWorksAndACommand checks that a reader in a hurry finds both on the first screen.
func TestRunbooksStartWithWhatWorksAndACommand(t *testing.T) {
	const maxWords = 75
	opening := regexp.MustCompile(`^# .+\n\n\*\*What still works:\*\* `)
	firstCommand := regexp.MustCompile(`^(sh\n|console\n\$ )[a-z]`)
	pages, _ := runbooks(t)
	for file, text := range pages {
		intro, block, _ := strings.Cut(text, "```")
		if !opening.MatchString(intro) {
			t.Errorf("%s: **What still works:** must follow the title", file)
		}
		if !firstCommand.MatchString(block) || strings.Contains(intro, "\n#") {
			t.Errorf("%s: a block with a command must come before the first section", file)
		}
		if words := len(strings.Fields(intro)); words > maxWords {
			t.Errorf("%s: %d words come before the first command, want at most %d", file, words, maxWords)
		}
	}
}

// TestRunbooksAreInTheIndex checks that a symptom leads to each runbook.
func TestRunbooksAreInTheIndex(t *testing.T) {
	pages, index := runbooks(t)
	for file := range pages {
		if !strings.Contains(index, "]("+path.Base(file)) {
			t.Errorf("%s has no link to %s", runbookIndex, file)
		}
	}
}
