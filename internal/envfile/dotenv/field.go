package dotenv

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/dsvault/dsv"
)

// These errors continue a sentence that begins with the name of a secret.
var (
	errNoObject    = errors.New("has no fields, because its value is not a JSON object")
	errFieldTwice  = errors.New("has a JSON object with a field twice")
	errFieldNoText = errors.New("cannot take this field, because JSON holds only text in UTF-8: encode it, as with base64")
)

// Fields returns the wanted fields of a value that is a JSON object, each as a separate copy.
// A string gives its text, and any other field its JSON as it is stored. A field that is null counts as absent.
func Fields(value dsv.Secret, wanted func(name string) bool) (map[string]dsv.Secret, error) {
	text := bytes.NewBuffer(bytes.TrimPrefix(value.Reveal(), []byte(bom))) // The decoder reads a Buffer in place.
	d := jsontext.NewDecoder(text, jsontext.AllowDuplicateNames(true))
	if first, err := d.ReadToken(); err != nil || first.Kind() != '{' {
		return nil, errNoObject
	}
	fields := map[string]dsv.Secret{}
	for d.PeekKind() == '"' {
		token, err := d.ReadToken()
		if err != nil {
			return nil, errNoObject
		}
		name := token.String()
		field, err := d.ReadValue()
		switch _, twice := fields[name]; {
		case err != nil:
			return nil, errNoObject
		case twice:
			return nil, errFieldTwice
		case !wanted(name) || field.Kind() == 'n':
		case field.Kind() == '"':
			unquoted, _ := jsontext.AppendUnquote(make([]byte, 0, len(field)), field) // The decoder has checked it.
			fields[name] = dsv.SecretOf(unquoted)
		default:
			fields[name] = dsv.SecretOf(bytes.Clone(field))
		}
	}
	_, unclosed := d.ReadToken()
	if _, end := d.ReadToken(); unclosed != nil || end != io.EOF {
		return nil, errNoObject
	}
	return fields, nil
}

// WithField returns a copy of a JSON object in which one field is a string with this text, which must be UTF-8. A new
// field comes last. All other bytes stay as they are. found says whether the object had the field, other than as null.
func WithField(object dsv.Secret, name string, text dsv.Secret) (_ dsv.Secret, found bool, _ error) {
	fields, err := Fields(object, func(each string) bool { return each == name })
	old, found := fields[name]
	old.Wipe()
	if err != nil {
		return dsv.Secret{}, false, err
	}
	const longestEscape = len(`\u0000`)
	quoted, err := jsontext.AppendQuote(make([]byte, 0, longestEscape*text.Len()+len(`""`)), text.Reveal())
	defer clear(quoted)
	quotedName, nameErr := jsontext.AppendQuote(nil, name)
	if err != nil || nameErr != nil {
		return dsv.Secret{}, false, errFieldNoText
	}

	// Fields has seen that the object is well-formed.
	all := object.Reveal()
	start := len(all) - len(bytes.TrimPrefix(all, []byte(bom)))
	d := jsontext.NewDecoder(bytes.NewBuffer(all[start:]), jsontext.AllowDuplicateNames(true))
	_, _ = d.ReadToken()
	end, comma := start+int(d.InputOffset()), ""
	for d.PeekKind() == '"' {
		token, _ := d.ReadToken()
		wanted := token.String() == name
		field, _ := d.ReadValue()
		end, comma = start+int(d.InputOffset()), ","
		if wanted && found == (field.Kind() != 'n') {
			return dsv.SecretOf(slices.Concat(all[:end-len(field)], quoted, all[end:])), found, nil
		}
	}
	return dsv.SecretOf(slices.Concat(all[:end], []byte(comma), quotedName, []byte(":"), quoted, all[end:])), false, nil
}

// IsObject reports whether a value is a JSON object, with nothing before it but blanks.
func IsObject(value dsv.Secret) bool {
	text := jsontext.Value(value.Reveal())
	return text.Kind() == '{' && text.IsValid(jsontext.AllowDuplicateNames(true))
}

// SelectFields adds the fields that refs name to known, where [Lookup] finds them. It parses each secret once.
// It skips secrets that known lacks, and missing fields that have a default.
func SelectFields(refs []Ref, ns dsv.Namespace, at time.Time, known map[string]dsv.Secret) (faults []dsv.Fault) {
	var ids []string
	bySecret := map[string][]Ref{}
	wanted := map[[2]string]bool{}
	for _, r := range refs {
		r = r.In(ns, at)
		id := r.ID()
		if _, read := known[id]; !read || r.Field == "" {
			continue
		}
		if bySecret[id] == nil {
			ids = append(ids, id)
		}
		bySecret[id] = append(bySecret[id], r)
		wanted[[2]string{id, r.Field}] = true
	}
	for _, id := range ids {
		fields, err := Fields(known[id], func(name string) bool { return wanted[[2]string{id, name}] })
		for _, r := range bySecret[id] {
			switch field, found := fields[r.Field]; {
			case err != nil:
				faults = append(faults, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeUnprocessable, Detail: err.Error()})
			case found:
				known[r.ValueID()] = field
			case !r.HasDefault:
				detail := "names a field that " + id + " does not have"
				faults = append(faults, dsv.Fault{Line: r.Line, Name: r.String(), Code: dsv.CodeNotFound, Detail: detail})
			}
		}
	}
	return byLine(faults)
}
