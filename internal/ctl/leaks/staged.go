package leaks

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/dsvault/dsv/internal/ctl/leaks/gitrepo"
)

// Staged searches what the next commit in a repository would add: the new paths, and the files as the index has them.
func (s *Scan) Staged(ctx context.Context, dir string) {
	repo, err := gitrepo.Open(ctx, dir)
	if err != nil {
		s.noteRepository(dir, err)
		return
	}
	defer repo.Close()
	changes, err := repo.Staged()
	s.noteRepository(dir, err)
	for _, change := range changes {
		if ctx.Err() != nil || s.leavesOut(change.Name) {
			continue
		}
		name := filepath.Join(dir, change.Name)
		if change.NewPath {
			s.searchName(name, change.Name)
		}
		switch {
		case change.Conflicted:
			s.noteFailure(name, errors.New("it has a conflict: resolve that, and add the file"))
		case change.NewContent():
			s.stagedFile(ctx, repo, name, change)
		}
	}
}

// stagedFile reports the values that a file has more often than before. So a commit may change a file that has an old
// leak, or remove one leak of two.
func (s *Scan) stagedFile(ctx context.Context, repo *gitrepo.Repo, name string, change gitrepo.Change) {
	search := func(id string, room int) *Scan {
		own := s.aside(room)
		own.noteFailure(name, repo.Read(id, func(blob gitrepo.Object) { own.blob(ctx, repo, name, blob) }))
		return own
	}
	staged := search(change.ID, maxFindings)
	isOld := map[Source]bool{}
	for i := 0; i < len(change.Earlier) && len(isOld) < len(staged.counts); i++ {
		for source, before := range search(change.Earlier[i], 0).counts {
			if now := staged.counts[source]; now > 0 && now <= before {
				isOld[source] = true
			}
		}
	}
	for _, f := range staged.Findings {
		staged.counts[f.Source]--
		if isOld[f.Source] {
			s.Committed++
		} else {
			s.add(f)
		}
	}
	for source, unlisted := range staged.counts {
		if isOld[source] {
			s.Committed += unlisted
		} else {
			s.Unlisted += unlisted
		}
	}
	s.Files++
	s.LeftOut += staged.LeftOut
	for _, u := range staged.Unread {
		s.noteFailure(u.Name, errors.New(u.Reason))
	}
}

// blob searches a file of a repository, or what it stands for in Git LFS.
func (s *Scan) blob(ctx context.Context, repo *gitrepo.Repo, name string, blob gitrepo.Object) {
	id := blob.LargeFile()
	s.walker.Walk(ctx, name, blob.Content, contents{s})
	if id == "" {
		return
	}
	file, err := repo.OpenLargeFile(id)
	if err != nil {
		s.noteFailure(name, err)
		return
	}
	defer file.Close()
	s.walker.Walk(ctx, name, file, contents{s})
}
