// Package valuepart splits a value into the parts that are secrets by themselves, and tells which are ordinary text.
package valuepart

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lazy"
)

// MinLength is the length in bytes of the shortest text that tells a value. Shorter ones occur in any text.
const MinLength = 6

// Part is a value, or a piece of it that is a secret by itself.
type Part struct {
	Field string     // in a JSON value, with dots between the levels; "" outside of one
	Piece string     // a constant below, or a line with its number; "" for all of the value or field
	Text  dsv.Secret // never empty
}

// These are the pieces of a value or field.
const (
	URLPassword = "password of the URL"
	// KeyLine is the middle line of a private key in PEM. It tells the key however the other lines
	// were changed. The first and the last line can be the same in different keys.
	KeyLine = "line of the key"
)

// Name returns how a message names this part of a secret.
func (p Part) Name(secret string) string {
	if p.Field != "" {
		secret += "#" + p.Field
	}
	if p.Piece != "" {
		secret += " (" + p.Piece + ")"
	}
	return secret
}

// Lines returns the lines of a part that has several, except short lines of only punctuation.
// It returns none for JSON, whose fields are parts instead.
func (p Part) Lines() (lines []Part) {
	text := p.Text.Reveal()
	if !bytes.Contains(text, []byte("\n")) || json.Valid(text) {
		return nil
	}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if line = bytes.TrimSpace(line); len(line) >= MinLength || bytes.ContainsFunc(line, isLetterOrDigit) {
			piece := "line " + strconv.Itoa(number)
			lines = append(lines, Part{Field: p.Field, Piece: piece, Text: dsv.SecretOf(line)})
		}
	}
	return lines
}

func isLetterOrDigit(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// Split returns a value, the strings and numbers in it if it is JSON, and the pieces of these. White space around
// them is left out. They may share the value's memory.
func Split(value dsv.Secret) []Part { return appendParts(nil, "", value.Reveal()) }

func appendParts(parts []Part, field string, text []byte) []Part {
	add := func(piece string, text []byte) {
		parts = append(parts, Part{Field: field, Piece: piece, Text: dsv.SecretOf(text)})
	}
	text = bytes.TrimSpace(text)
	if len(text) == 0 {
		return parts
	}
	add("", text)
	if tree, ok := parseJSON(text); ok {
		return appendFields(parts, field, tree)
	}
	for _, password := range urlPasswords(text) {
		add(URLPassword, password)
	}
	if line := keyLine(text); len(line) > 0 {
		add(KeyLine, line)
	}
	return parts
}

func parseJSON(text []byte) (tree any, ok bool) {
	if text[0] != '{' && text[0] != '[' || !json.Valid(text) {
		return nil, false
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	err := decoder.Decode(&tree)
	return tree, err == nil
}

func appendFields(parts []Part, field string, tree any) []Part {
	below := func(name string) string { return strings.TrimPrefix(field+"."+name, ".") }
	switch node := tree.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(node)) {
			parts = appendFields(parts, below(name), node[name])
		}
	case []any:
		for i, item := range node {
			parts = appendFields(parts, below(strconv.Itoa(i)), item)
		}
	case string:
		parts = appendParts(parts, field, []byte(node))
	case json.Number:
		parts = appendParts(parts, field, []byte(node))
	}
	return parts
}

// passwordInURL also takes what url.Parse refuses and drivers accept, such as several hosts or a bare % or #.
var passwordInURL = lazy.Regexp(`://[^\s:/]*:([^\s/]+|[^\s@]+)@|[?&;](?i:password)=([^\s&;]+)`)

// urlPasswords returns each password as it is written, and also decoded.
func urlPasswords(text []byte) (passwords [][]byte) {
	if !bytes.Contains(text, []byte("://")) {
		return nil
	}
	for _, groups := range passwordInURL().FindAllSubmatch(text, -1) {
		written := slices.Concat(groups[1:]...)
		passwords = append(passwords, written)
		if plain, err := url.PathUnescape(string(written)); err == nil && plain != string(written) {
			passwords = append(passwords, []byte(plain))
		}
	}
	return passwords
}

func keyLine(text []byte) []byte {
	_, rest, _ := bytes.Cut(text, []byte("PRIVATE KEY-----"))
	body, _, ends := bytes.Cut(rest, []byte("-----END"))
	lines := slices.DeleteFunc(bytes.Fields(body), func(line []byte) bool { return len(line) < 60 })
	if !ends || len(lines) == 0 {
		return nil
	}
	return lines[len(lines)/2]
}
