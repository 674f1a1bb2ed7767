package leaks

import (
	"errors"
	"fmt"
	"io/fs"
)

// Finding is a location at which a value was found.
type Finding struct {
	File   string `json:"file"` // "-" for standard input; ARCHIVE!PATH for a member of an archive
	Line   int64  `json:"line"` // 0 if the value is in the name of the file or folder
	Column int64  `json:"column"`
	Form   string `json:"form"`
	Source
	InGit
}

// InGit says where the history of a repository has a file. The message of a commit or tag is an object without a file.
type InGit struct {
	Repository  string `json:"repository,omitempty"`
	Object      string `json:"object,omitempty"`
	Commit      string `json:"commit,omitempty"`      // the first that has the object at this path
	Unreachable bool   `json:"unreachable,omitempty"` // no branch, tag or other reference leads to it
}

// Place returns how a message names a file. git show takes COMMIT:PATH, and the ID of an object.
func (g InGit) Place(file string) string {
	const shortID = 12
	switch {
	case g.Commit != "" && g.Commit != g.Object:
		file = g.Commit[:shortID] + ":" + file
	case g.Object != "":
		file = g.Object[:shortID] + file
	}
	if g.Repository != "" && g.Repository != "." {
		file = g.Repository + " " + file
	}
	return file
}

// Report is the result of a scan. It has no value, not even in the name of a file.
type Report struct {
	Findings  []Finding `json:"findings"`
	Unlisted  int       `json:"unlisted"` // further locations of the same values
	Files     int       `json:"files"`
	Commits   int       `json:"commits,omitempty"`
	Values    int       `json:"values"`              // values and parts that were searched for
	Short     int       `json:"too_short"`           // values and parts that were skipped for their length
	NotSecret int       `json:"not_secret"`          // those that were skipped for their label
	LeftOut   int       `json:"left_out"`            // files and folders that a pattern has left out
	Committed int       `json:"committed,omitempty"` // locations in staged files that an earlier commit has brought
	Unread    []Unread  `json:"unread"`

	UnreadFiles int `json:"-"` // how many of Unread are files, and not secrets or whole repositories

	// Mislabeled are the secrets whose label not-secret does not match their current value.
	Mislabeled []string `json:"mislabeled,omitempty"`

	// ShortNames name what Short counts, and the values that have a line which is too short.
	ShortNames []string `json:"too_short_names,omitempty"`
	// Ordinary names the settings and samples that were skipped, since they are no secrets.
	Ordinary []string `json:"ordinary,omitempty"`
}

// maxFindings bounds the memory of a report. Beyond it, only the first location of each value is listed.
const maxFindings = 10_000

// results fill a report.
type results struct {
	Report
	room   int            // how many findings are listed before only new values are
	counts map[Source]int // of the locations of each value, listed or not

	isLacking bool // they stand for a commit of a submodule that was not searched
}

func (r *results) add(f Finding) {
	if r.counts == nil {
		r.counts = map[Source]int{}
	}
	r.counts[f.Source]++
	if len(r.Findings) >= r.room && r.counts[f.Source] > 1 {
		r.Unlisted++
		return
	}
	r.Findings = append(r.Findings, f)
}

// noteFailure adds a file to what was not read, unless err is nil.
func (s *Scan) noteFailure(name string, err error) {
	if err != nil {
		s.UnreadFiles++
	}
	s.noteUnread(name, err)
}

// noteRepository is noteFailure for a repository as a whole.
func (s *Scan) noteRepository(dir string, err error) {
	if dir == "." {
		dir = "the repository"
	}
	s.noteUnread(dir, err)
}

func (s *Scan) noteUnread(name string, err error) {
	if ofPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = ofPath.Err
	}
	switch {
	case err == nil:
	case len(s.Unread) < maxFindings:
		s.Unread = append(s.Unread, Unread{s.matcher.Masked(name), s.matcher.Masked(err.Error())})
	case len(s.Unread) == maxFindings:
		s.Unread = append(s.Unread, Unread{"further files", fmt.Sprintf("the list ends after %d", maxFindings)})
	}
}
