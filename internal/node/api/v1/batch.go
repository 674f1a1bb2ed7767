package v1

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/request"
)

// batch is POST …/batch.
func (c call) batch() error {
	m, err := c.writeMeta()
	if err != nil {
		return err
	}
	ops, err := c.readOps()
	defer wipeValues(ops)
	if err != nil {
		return err
	}
	r, err := c.Gateway.Secrets.Batch(c.Context(), c.Session, c.Path.NS, ops, m)
	if err != nil {
		return err
	}
	c.setPosition(r.Position, 0, false)
	if r.Found == nil {
		return c.json(http.StatusOK, map[string][]dsv.Written{"results": r.Written})
	}
	b := dsv.AppendList([]byte(`{"results":`), r.Found, func(f dsv.Found) dsv.Secret { return f.Value })
	b = append(b, '}')
	for _, f := range r.Found {
		f.Value.Wipe()
	}
	defer clear(b)
	if err := c.ChargeMemory(len(b)); err != nil {
		return err
	}
	return c.Send(http.StatusOK, mediaJSON, b)
}

func wipeValues(ops []dsv.Op) {
	for _, op := range ops {
		op.Value.Wipe()
	}
}

// readOps reads the body of a batch. Even with an error it returns the operations read so far, which the caller must
// wipe.
func (c call) readOps() (ops []dsv.Op, err error) {
	err = c.jsonBody(dsv.MaxBatchBytes, func(d *decoder, name string) error {
		if name != "operations" {
			return errUnknownField
		}
		return d.array(name, dsv.MaxBatchOps, func() error {
			r := opReader{maxValue: c.MaxValue()}
			err := cmp.Or(d.object(name, r.batchField), r.check())
			ops = append(ops, r.Op)
			if err != nil {
				return dsv.AtIndex(err, len(ops))
			}
			return nil
		})
	})
	return ops, err
}

// opReader reads the fields of one operation.
type opReader struct {
	dsv.Op
	maxValue int
	given    []string // the names of the fields that were read
}

// batchField reads a field of an operation in a batch, which also names its
// verb and key.
func (r *opReader) batchField(d *decoder, name string) error {
	if name != "op" && name != "key" {
		return r.field(d, name)
	}
	s, err := d.text(name)
	if err == nil && name == "key" {
		r.Key, err = dsv.ParseKey(s)
	} else {
		r.Kind = dsv.OpKind(s)
	}
	return err
}

// field reads a field of an operation. check later verifies that the operation allows that field.
func (r *opReader) field(d *decoder, name string) (err error) {
	switch name {
	case "value", "text":
		switch {
		case r.Value.Reveal() != nil:
			return dsv.Invalid(name, `excludes the other: give either "value" or "text"`)
		case name == "text":
			r.Value, err = d.secretText(name, r.maxValue)
		default:
			r.Value, err = d.secretBase64(name, r.maxValue)
		}
	case "version":
		r.Version, err = d.uint(name, 1)
	case "versions":
		err = d.array(name, maxDestroy, func() error {
			v, err := d.uint(name, 1)
			r.Versions = append(r.Versions, v)
			return err
		})
	case "all":
		r.All, err = d.bool(name)
	case "if_version":
		r.IfVersion = new(uint64)
		*r.IfVersion, err = d.uint(name, 0)
	default:
		return r.optionField(d, name)
	}
	r.given = append(r.given, name)
	return err
}

// maxDestroy bounds the versions that one destroy names.
const maxDestroy = 1000

// check refuses a field that does not go with the operation.
func (r *opReader) check() error {
	if slices.Contains(r.given, "versions") && len(r.Versions) == 0 && r.Kind != dsv.OpDestroy {
		return dsv.Invalid("versions", "is empty") // An empty list must not be mistaken for "the last version".
	}
	return request.CheckFields(r.Kind, r.given)
}
