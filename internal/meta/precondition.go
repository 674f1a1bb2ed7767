package meta

import (
	"bytes"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// opState is one operation of a COMMIT, with the rows that it reads and changes.
type opState struct {
	op            *metapb.Op
	path          dsv.Path
	author        string // the caller, if the active level records authors
	byImport      bool   // the operation has a sync mark, and the active level records that with a destroy
	secret        secretState
	inherited     *metapb.Limits  // of its namespace
	named         []*versionState // the versions that it names, without those that are destroyed already
	trimmed       []*versionState // those that it names, and that max_versions has destroyed
	copies        []*versionState // those that it is the first to name since they were imported and destroyed
	highest       uint64          // the highest version that it names, also if that is destroyed
	labels        []*metapb.Label // of the secret afterwards, if it changes them
	destroyedSets []dsv.ShareSet  // of the versions that it has destroyed by name

	destroyedAfter, destroyedThrough uint64 // the range of versions that it has destroyed at once
}

type secretState struct {
	key, old []byte // old is nil when the secret does not exist
	row      *metapb.SecretRow
}

type versionState struct {
	n        uint64
	key, old []byte
	row      *metapb.VersionRow
}

// preconditions reads the rows that the operations need, and checks their preconditions. If one fails, it returns the
// code and the operation's 1-based number. The number is 0 if one of the PREPARE's checks fails.
func (m *machine) preconditions(t *transaction) ([]*opState, dsv.Code, int, error) {
	ops := t.Msg.GetOps()
	states := make([]*opState, len(ops))
	for i, op := range ops {
		s, err := m.loadOp(t.Path(i), op)
		if err != nil {
			return nil, "", 0, err
		}
		states[i] = s
		s.inherited = t.Msg.GetInherited()
		for _, check := range [...]func(*opState) (dsv.Code, error){m.precondition, m.checkExpectedVersion, m.checkIfPlain, m.maySetMetadata} {
			if code, err := check(s); err != nil || code != "" {
				return nil, code, i + 1, err
			}
		}
	}
	for i, key := range t.Checks {
		if holds, err := m.checkHolds(dsv.Path{NS: t.NS, Key: key}, t.Msg.GetChecks()[i]); err != nil || !holds {
			return nil, dsv.CodeVersionMismatch, 0, err
		}
	}
	return states, "", 0, nil
}

// checkHolds reports whether the live version of a secret is the one that a check names.
func (m *machine) checkHolds(path dsv.Path, c *metapb.Check) (bool, error) {
	s, err := m.loadOp(path, &metapb.Op{IfVersion: &c.Version})
	if err != nil || !m.ifVersionHolds(s) {
		return false, err
	}
	if !namesShareSet(c) {
		return true, nil
	}
	v, err := m.version(path, s.secret.row.GetLastVersion())
	return err == nil && bytes.Equal(v.row.GetShareSet(), c.GetShareSet()), err
}

func namesShareSet(c *metapb.Check) bool { return c.ShareSet != nil }

func (m *machine) loadOp(path dsv.Path, op *metapb.Op) (s *opState, err error) {
	s = &opState{op: op, path: path}
	s.secret.key = secretKey(m.p, path)
	s.secret.row, s.secret.old, err = get[metapb.SecretRow](m.tx, s.secret.key)
	return s, err
}

// precondition returns the code of an operation that may not take effect, "" if it
// may.
func (m *machine) precondition(s *opState) (dsv.Code, error) {
	row, kind := s.secret.row, s.op.GetKind()
	fitsImport := isImport(kind) || kind == metapb.OpKind_PURGE || kind == metapb.OpKind_SET_METADATA
	if row.GetImporting() && !fitsImport {
		return dsv.CodeImporting, nil
	}
	if hasSyncMark(s.op) && Exists(row) && row.GetSyncMark() == "" {
		return dsv.CodeExists, nil
	}
	switch kind {
	case metapb.OpKind_CREATE:
		if m.live(s) {
			return dsv.CodeExists, nil
		}
	case metapb.OpKind_UPDATE:
		if !row.GetLive() {
			return dsv.CodeNotFound, nil
		}
		if !m.live(s) {
			return dsv.CodeExpired, nil
		}
	case metapb.OpKind_DELETE:
		if !row.GetLive() { // An expired secret can be deleted, which ends the warnings about it.
			return dsv.CodeNotFound, nil
		}
	case metapb.OpKind_UNDELETE:
		return m.mayUndelete(s)
	case metapb.OpKind_DESTROY, metapb.OpKind_PURGE:
		return m.mayDestroy(s)
	case metapb.OpKind_DELETE_VERSIONS, metapb.OpKind_UNDELETE_VERSIONS:
		return m.mayFlag(s)
	case metapb.OpKind_IMPORT, metapb.OpKind_IMPORT_DESTROYED:
		return mayImport(s), nil
	case metapb.OpKind_IMPORT_AMEND:
		return m.mayAmend(s)
	case metapb.OpKind_KEEP:
		if n := s.op.GetKeptVersion(); n <= row.GetPurgedTo() || n > row.GetLastVersion() {
			return dsv.CodeVersionMismatch, nil
		}
	case metapb.OpKind_RENEW:
		if !m.live(s) || s.op.GetKeptVersion() != row.GetLastVersion() {
			return dsv.CodeVersionMismatch, nil
		}
	}
	return "", nil
}

// checkExpectedVersion checks the version that an operation expects, and that it expects one if a limit requires that.
func (m *machine) checkExpectedVersion(s *opState) (dsv.Code, error) {
	o, kind := s.op.GetOptions(), s.op.GetKind()
	expectsLast := o != nil && o.IfLastVersion != nil
	overwrites := kind == metapb.OpKind_UPDATE || kind == metapb.OpKind_PUT || kind == metapb.OpKind_RENEW
	switch {
	case !m.ifVersionHolds(s), expectsLast && o.GetIfLastVersion() != LastPublicNumber(s.secret.row), !m.ifUnchangedHolds(s):
		return dsv.CodeVersionMismatch, nil
	case overwrites && s.op.IfVersion == nil && !expectsLast && s.limits().GetCasRequired():
		return dsv.CodeCASRequired, nil
	}
	return "", nil
}

// checkIfPlain checks the option if_plain.
func (m *machine) checkIfPlain(s *opState) (dsv.Code, error) {
	if !hasIfPlain(s.op) {
		return "", nil
	}
	plain, err := isPlain(m.tx, m.p, s.path, s.secret.row)
	if err != nil || plain == s.op.GetOptions().GetIfPlain() {
		return "", err
	}
	return dsv.CodeVersionMismatch, nil
}

func (m *machine) mayUndelete(s *opState) (dsv.Code, error) {
	if m.live(s) {
		return dsv.CodeExists, nil
	}
	code, err := m.loadNamed(s, []uint64{LastPublicNumber(s.secret.row)})
	switch {
	case code != "" || err != nil:
		return code, err
	case len(s.named) == 0:
		return dsv.CodeDestroyed, nil
	case s.named[0].hasMaxIntervals():
		return dsv.CodeTooManyUndeletes, nil
	}
	return "", nil
}

// hasMaxIntervals reports whether a version has no room for another interval.
func (v *versionState) hasMaxIntervals() bool { return v.row.GetEarlier()+1 >= MaxIntervals }

// mayDestroy is the precondition of DESTROY and PURGE. Only a PURGE accepts a secret that has no version.
func (m *machine) mayDestroy(s *opState) (dsv.Code, error) {
	if s.op.GetKind() == metapb.OpKind_DESTROY {
		if code, err := m.loadNamed(s, s.op.GetVersions()); code != "" || err != nil {
			return code, err
		}
	} else if !Exists(s.secret.row) {
		return dsv.CodeNotFound, nil
	}
	if len(s.op.GetVersions()) == 0 {
		s.highest = s.secret.row.GetLastVersion()
	}
	if s.op.KnownVersion != nil && s.highest > s.op.GetKnownVersion() {
		return CodeOvertaken, nil
	}
	return "", nil
}

// loadNamed reads the versions that callers know by these numbers, and sets s.named and s.highest.
func (m *machine) loadNamed(s *opState, numbers []uint64) (dsv.Code, error) {
	row := s.secret.row
	if LastPublicNumber(row) == 0 {
		return dsv.CodeNotFound, nil
	}
	for _, n := range numbers {
		if n < 1 || n > LastPublicNumber(row) {
			if s.op.GetOptions().GetIgnoreMissing() {
				continue
			}
			return dsv.CodeNotFound, nil
		}
		v, err := m.version(s.path, row.GetPurgedTo()+n)
		if err != nil {
			return "", err
		}
		s.highest = v.n
		switch {
		case !s.destroyed(v):
			s.named = append(s.named, v)
		case v.n <= row.GetTrimmedTo() && !v.row.GetDestroyed():
			s.trimmed = append(s.trimmed, v)
		case v.row.GetDestroyed() && v.row.GetImported() != nil && !v.row.GetDestroyRequested():
			s.copies = append(s.copies, v)
		}
	}
	return "", nil
}

func (s *opState) destroyed(v *versionState) bool {
	return v.row.GetDestroyed() || v.n <= s.secret.row.GetDestroyedTo()
}

// ifVersionHolds compares if_version with the live version; 0 means that none is live.
func (m *machine) ifVersionHolds(s *opState) bool {
	if s.op.IfVersion == nil {
		return true
	}
	var live uint64
	if m.live(s) {
		live = LastPublicNumber(s.secret.row)
	}
	return live == s.op.GetIfVersion()
}

// version reads a version; a missing one is ErrCorrupt.
func (m *machine) version(path dsv.Path, n uint64) (v *versionState, err error) {
	v = &versionState{n: n, key: versionKey(m.p, path, n)}
	v.row, v.old, err = get[metapb.VersionRow](m.tx, v.key)
	if err == nil && v.old == nil {
		err = corrupt(v.key, "missing")
	}
	return v, err
}
