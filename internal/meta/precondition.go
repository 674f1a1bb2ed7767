package meta

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// opState is one operation of a COMMIT, with the rows that it reads and changes.
type opState struct {
	op        *metapb.Op
	path      dsv.Path
	author    string // the caller, if the level in force keeps that
	secret    secretState
	target    *versionState   // UNDELETE: the last version
	toDestroy []*versionState // DESTROY: those named that are not destroyed yet
	gone      []dsv.ShareSet  // DESTROY: their shards
	goneAfter uint64          // DESTROY of all: those up to this one were destroyed before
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

// preconditions reads what the operations need and returns the code of the
// first one whose precondition is false, with its 1-based number; that is 0 for a check.
func (m *machine) preconditions(t *transaction) ([]*opState, dsv.Code, int, error) {
	ops := t.Msg.GetOps()
	states := make([]*opState, len(ops))
	for i, op := range ops {
		s, err := m.loadOp(t.Path(i), op)
		if err != nil {
			return nil, "", 0, err
		}
		states[i] = s
		if code, err := m.precondition(s); err != nil || code != "" {
			return nil, code, i + 1, err
		}
		if !ifVersionHolds(s) {
			return nil, dsv.CodeVersionMismatch, i + 1, nil
		}
	}
	for i, key := range t.Checks {
		s, err := m.loadOp(dsv.Path{NS: t.NS, Key: key}, &metapb.Op{IfVersion: &t.Msg.GetChecks()[i].Version})
		if err != nil || !ifVersionHolds(s) {
			return nil, dsv.CodeVersionMismatch, 0, err
		}
	}
	return states, "", 0, nil
}

func (m *machine) loadOp(path dsv.Path, op *metapb.Op) (s *opState, err error) {
	s = &opState{op: op, path: path}
	s.secret.key = secretKey(m.p, path)
	s.secret.row, s.secret.old, err = get[metapb.SecretRow](m.tx, s.secret.key)
	return s, err
}

// precondition returns the code of an operation that may not take effect, "" if it
// may.
func (m *machine) precondition(s *opState) (dsv.Code, error) {
	exists, live := s.secret.old != nil, s.secret.row.GetLive()
	switch s.op.GetKind() {
	case metapb.OpKind_CREATE:
		if live {
			return dsv.CodeExists, nil
		}
	case metapb.OpKind_UPDATE, metapb.OpKind_DELETE:
		if !live {
			return dsv.CodeNotFound, nil
		}
	case metapb.OpKind_UNDELETE:
		return m.mayUndelete(s, exists, live)
	case metapb.OpKind_DESTROY:
		return m.mayDestroy(s, exists)
	case metapb.OpKind_KEEP:
		if n := s.op.GetKeptVersion(); n < 1 || n > s.secret.row.GetLastVersion() {
			return dsv.CodeVersionMismatch, nil
		}
	}
	return "", nil
}

func (m *machine) mayUndelete(s *opState, exists, live bool) (dsv.Code, error) {
	if !exists {
		return dsv.CodeNotFound, nil
	}
	if live {
		return dsv.CodeExists, nil
	}
	var err error
	if s.target, err = m.version(s.path, s.secret.row.GetLastVersion()); err != nil {
		return "", err
	}
	if s.destroyed(s.target) {
		return dsv.CodeDestroyed, nil
	}
	if s.target.row.GetEarlier()+1 >= MaxIntervals {
		return dsv.CodeTooManyUndeletes, nil
	}
	return "", nil
}

// mayDestroy also collects the named versions that are not destroyed yet.
func (m *machine) mayDestroy(s *opState, exists bool) (dsv.Code, error) {
	if !exists {
		return dsv.CodeNotFound, nil
	}
	last := s.secret.row.GetLastVersion() // that it takes
	for _, n := range s.op.GetVersions() {
		if last = n; n < 1 || n > s.secret.row.GetLastVersion() {
			return dsv.CodeNotFound, nil
		}
		v, err := m.version(s.path, n)
		if err != nil {
			return "", err
		}
		if !s.destroyed(v) {
			s.toDestroy = append(s.toDestroy, v)
		}
	}
	if s.op.KnownVersion != nil && last > s.op.GetKnownVersion() {
		return CodeOvertaken, nil
	}
	return "", nil
}

func (s *opState) destroyed(v *versionState) bool {
	return v.row.GetDestroyed() || v.n <= s.secret.row.GetDestroyedTo()
}

// ifVersionHolds compares if_version with the live version; 0 means that none is live.
func ifVersionHolds(s *opState) bool {
	if s.op.IfVersion == nil {
		return true
	}
	var live uint64
	if s.secret.row.GetLive() {
		live = s.secret.row.GetLastVersion()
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
