package control

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control/datastore"
)

// kinds lists all kinds of rows that settings make. The digest, the checks of snapshots, the indexes and the settings
// in memory follow from this list.
var kinds = []anyKind{activeTokens, revokedTokens, roles, issuers, bindings, deletedItems, logouts, changes}

// kind is one kind of rows, each of which holds a message M. Write them only with put and remove, which keep the
// digest.
type kind[M proto.Message] struct {
	*datastore.Type[M]

	// part distinguishes the kind's rows from all other parts of the digest.
	part byte
	// validID reports whether a setting can name this id. If it is nil, a snapshot may have any row of the kind.
	validID func(string) bool
	// parse returns the Value of a row's auth.Change. If it is nil, the kind is not kept in memory.
	parse func(M) (any, error)
}

// anyKind is a kind, whatever its message.
type anyKind interface {
	datastore.Index
	IDOfKey(key []byte) (string, bool)

	readRow(id string, row []byte, d *digest, visit func(auth.Change)) error
	validateRow(id string, row []byte) error
	dateInRow(row []byte) int64
	redate(s *step, id string, now int64) (proto.Message, error)
}

// kindOf returns the kind of a row and its id, or nil if the row is of no kind.
func kindOf(key []byte) (anyKind, string) {
	for _, k := range kinds {
		if id, ok := k.IDOfKey(key); ok {
			return k, id
		}
	}
	return nil, ""
}

// newType describes items that are stored as protocol buffers.
func newType[M proto.Message](name string, id func(M) string, fields ...datastore.Field[M]) *datastore.Type[M] {
	codec := datastore.Codec[M]{
		ID:     id,
		Encode: func(m M) ([]byte, error) { return deterministic.Marshal(m) },
		Decode: func(row []byte) (M, error) {
			var none M
			m := none.ProtoReflect().New().Interface().(M)
			if err := proto.Unmarshal(row, m); err != nil {
				return none, fmt.Errorf("%w of a %s: %w", errRow, name, err)
			}
			return m, nil
		},
	}
	return datastore.NewType(name, codec, fields...)
}

// put creates or replaces a row.
func (k *kind[M]) put(s *step, m M) error {
	if err := k.toggleStored(s, k.ID(m)); err != nil {
		return err
	}
	if err := k.toggle(&s.delta, m); err != nil {
		return err
	}
	return k.Put(s.tx, m)
}

// remove deletes a row, which need not exist.
func (k *kind[M]) remove(s *step, id string) error {
	if err := k.toggleStored(s, id); err != nil {
		return err
	}
	return k.Delete(s.tx, id)
}

// toggleStored takes the stored row of an id, if there is one, out of the digest.
func (k *kind[M]) toggleStored(s *step, id string) error {
	m, found, err := k.Lookup(s.tx, id)
	if !found {
		return err
	}
	return k.toggle(&s.delta, m)
}

func (k *kind[M]) toggle(d *digest, m M) error {
	row, err := k.Encode(m)
	d.toggle(k.part, row)
	return err
}

// readRow adds a row to d. It calls visit, unless that is nil, with what the row puts into memory.
func (k *kind[M]) readRow(id string, row []byte, d *digest, visit func(auth.Change)) error {
	m, err := k.Decode(row)
	if err != nil {
		return err
	}
	if k.parse != nil && k.ID(m) != id { // The digest does not cover the key.
		return fmt.Errorf("%w: a %s lies under the id of another", errRow, k.Name())
	}
	if k.parse != nil && visit != nil {
		value, err := k.parse(m)
		if err != nil {
			return fmt.Errorf("%w of a %s: %w", errRow, k.Name(), err)
		}
		visit(auth.Change{Type: k.Name(), ID: id, Value: value})
	}
	return k.toggle(d, m)
}

// validateRow refuses a row that no setting could remove, because its id is malformed or that of another row.
func (k *kind[M]) validateRow(id string, row []byte) error {
	if k.validID == nil {
		return nil
	}
	m, err := k.Decode(row)
	if err != nil || !k.validID(id) || k.ID(m) != id {
		return fmt.Errorf("it has a %s under the id %q, which is another's", k.Name(), id)
	}
	return nil
}
