package v1

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
)

// decoder reads one JSON text strictly and without reflection: the caller says which type it expects next. It never
// turns a secret into a Go string, and its errors quote nothing from the text except the names of fields.
type decoder struct{ in *jsontext.Decoder }

// errUnknownField is what a field callback returns for a name it does not know.
var errUnknownField = errors.New("v1: unknown field")

// decodeObject reads b as one object and nothing after it. field is called at each member's value and reads it, or
// returns errUnknownField.
func decodeObject(b []byte, field func(d *decoder, name string) error) error {
	// jsontext reads a bytes.Buffer in place. From any other reader it would copy the secrets.
	d := &decoder{jsontext.NewDecoder(bytes.NewBuffer(b))}
	if err := d.object("body", field); err != nil {
		return err
	}
	end := d.in.InputOffset()
	if _, err := d.in.ReadToken(); err != io.EOF {
		return errorAt("body", "has data after the JSON object", end)
	}
	return nil
}

// intoVariables returns a field callback for an object without secrets. It reads each field into the variable of that
// name, by the variable's type: a string, a positive number, base64, or a type that decoder.variable reads.
func intoVariables(variables map[string]any) func(*decoder, string) error {
	return func(d *decoder, name string) (err error) {
		switch v := variables[name].(type) {
		case *string:
			*v, err = d.text(name)
		case *uint64:
			*v, err = d.uint(name, 1)
		case *[]byte:
			var s dsv.Secret
			s, err = d.secretBase64(name, jsonSlack)
			*v = s.Reveal()
		default:
			err = d.variable(name, v)
		}
		return err
	}
}

func errorAt(field, detail string, offset int64) error {
	return dsv.Invalid(field, fmt.Sprintf("%s (at byte %d of the body)", detail, offset+1))
}

// errorHere returns an error that points at the decoder's current offset in the body.
func (d *decoder) errorHere(field, detail string) error {
	return errorAt(field, detail, d.in.InputOffset())
}

// malformed replaces an error of jsontext, whose text may quote a part of a secret.
func (d *decoder) malformed(field string, err error) error {
	e, ok := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case !ok:
		return d.errorHere(field, "is not JSON")
	case e.Err == jsontext.ErrDuplicateName:
		return dsv.Invalid(truncateName(e.JSONPointer.LastToken()), "is given twice")
	}
	return errorAt(field, "is not well-formed JSON in UTF-8", e.ByteOffset)
}

// token reads a bracket, true or false.
func (d *decoder) token(field string) error {
	if _, err := d.in.ReadToken(); err != nil {
		return d.malformed(field, err)
	}
	return nil
}

// object reads {"name": value, …} with no name twice.
func (d *decoder) object(objectName string, field func(d *decoder, name string) error) error {
	if d.in.PeekKind() != '{' {
		return d.errorHere(objectName, "must be a JSON object")
	}
	if err := d.token(objectName); err != nil {
		return err
	}
	for d.in.PeekKind() == '"' {
		name, err := d.text(objectName)
		if err != nil {
			return err
		}
		rest := bytes.TrimLeft(d.in.UnreadBuffer(), " \t\r\n")
		if !bytes.HasPrefix(rest, []byte{':'}) { // Otherwise the error would blame the value.
			return d.errorHere(objectName, "is not JSON: a colon is missing")
		}
		err = field(d, name)
		if err == errUnknownField {
			return dsv.Invalid(truncateName(name), "is not a known field")
		}
		if err != nil {
			return err
		}
	}
	return d.token(objectName) // jsontext accepts only } here
}

// array reads [item, …], at most limit of them, and calls item at each.
func (d *decoder) array(field string, limit int, item func() error) error {
	if d.in.PeekKind() != '[' {
		return d.errorHere(field, "must be a JSON array")
	}
	if err := d.token(field); err != nil {
		return err
	}
	for n := 0; d.in.PeekKind() != ']' && d.in.PeekKind() != jsontext.KindInvalid; n++ {
		if n == limit {
			return api.TooLarge(field, limit, "entries")
		}
		if err := item(); err != nil {
			return err
		}
	}
	return d.token(field)
}

// maxNumber is the largest whole number that JSON parsers in all languages represent exactly.
const maxNumber = 1<<53 - 1

// uint reads a whole number that is at least minValue.
func (d *decoder) uint(field string, minValue uint64) (uint64, error) {
	if d.in.PeekKind() != jsontext.KindNumber {
		return 0, d.errorHere(field, "must be a whole number")
	}
	text, err := d.in.ReadValue()
	if err != nil {
		return 0, d.malformed(field, err)
	}
	rest := d.in.UnreadBuffer()
	leadingZero := len(rest) > 0 && '0' <= rest[0] && rest[0] <= '9' // given 01, jsontext reads only the 0
	v, err := strconv.ParseUint(string(text), 10, 64)
	inRange := minValue <= v && v <= maxNumber
	if err != nil || !inRange || leadingZero {
		return 0, dsv.Invalid(field, fmt.Sprintf("must be a whole number from %d to %d", minValue, maxNumber))
	}
	return v, nil
}

// bool reads true or false.
func (d *decoder) bool(field string) (bool, error) {
	kind := d.in.PeekKind()
	if kind != jsontext.KindTrue && kind != jsontext.KindFalse {
		return false, d.errorHere(field, "must be true or false")
	}
	return kind == jsontext.KindTrue, d.token(field)
}

// stringBytes reads a string into a new buffer, which the caller wipes if it is secret.
func (d *decoder) stringBytes(field string) ([]byte, error) {
	if d.in.PeekKind() != '"' {
		return nil, d.errorHere(field, "must be a string")
	}
	quoted, err := d.in.ReadValue()
	if err != nil {
		return nil, d.malformed(field, err)
	}
	// Growing the buffer would leave a copy behind. It never grows, because an escape is never shorter than what it
	// stands for.
	out, err := jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted)
	if err != nil {
		clear(out)
		return nil, d.malformed(field, err)
	}
	return out, nil
}

// text reads a string; the body bounds its length.
func (d *decoder) text(field string) (string, error) {
	raw, err := d.stringBytes(field)
	return string(raw), err
}

// secretText reads a string, and returns its bytes as a secret.
func (d *decoder) secretText(field string, limit int) (dsv.Secret, error) {
	raw, err := d.stringBytes(field)
	if len(raw) > limit {
		clear(raw)
		return dsv.Secret{}, api.TooLarge(field, limit, "bytes")
	}
	return dsv.SecretOf(raw), err
}

// secretBase64 reads a string in strict, padded standard base64 as a secret.
func (d *decoder) secretBase64(field string, limit int) (dsv.Secret, error) {
	raw, err := d.stringBytes(field)
	defer clear(raw)
	switch {
	case err != nil:
		return dsv.Secret{}, err
	case len(raw) > base64.StdEncoding.EncodedLen(limit):
		return dsv.Secret{}, api.TooLarge(field, limit, "bytes")
	}
	out := make([]byte, base64.StdEncoding.DecodedLen(len(raw)))
	n, err := base64.StdEncoding.Strict().Decode(out, raw)
	// The base64 decoder ignores line breaks, so only the length reveals them.
	if err != nil || base64.StdEncoding.EncodedLen(n) != len(raw) {
		clear(out)
		return dsv.Secret{}, dsv.Invalid(field,
			`is not base64: use the standard alphabet with padding and no line ends, or "text"`)
	}
	if n > limit {
		clear(out)
		return dsv.Secret{}, api.TooLarge(field, limit, "bytes")
	}
	return dsv.SecretOf(out[:n]), nil
}

// truncateName shortens a name that an error quotes.
func truncateName(s string) string {
	if len(s) > 64 {
		s = s[:64] + "…"
	}
	return cmp.Or(s, `""`)
}
