package match

import (
	"bytes"
	"encoding/json"
	"math/bits"
	"slices"
	"strings"
)

// chain lists encodings, with four bits for each and the innermost in the lowest. It only names a match, and never decides one.
type chain uint64

// These are the chains of one encoding.
const (
	inJSON chain = iota + 1
	inQuotes
	inURL
	inXML
	inLatin1
	inBase64
	inUTF16
	inUTF32
	inHex
	inMargins

	innermost chain = 15
)

var encodingNames = [...]string{
	inJSON: "JSON", inQuotes: "quoted", inURL: "URL", inXML: "XML", inLatin1: "Latin-1",
	inBase64: "base64", inUTF16: "UTF-16", inUTF32: "UTF-32", inHex: "hex", inMargins: "indented",
}

// around returns the chain in which c encodes what inner has encoded.
func (c chain) around(inner chain) chain { return c<<((bits.Len64(uint64(inner))+3)&^3) | inner }

func (c chain) count(encoding chain) (n int) {
	for ; c != 0; c >>= 4 {
		if c&innermost == encoding {
			n++
		}
	}
	return n
}

// with returns a chain that explains both c and other, which are those of two characters of one text.
// An encoder leaves most characters as they are, so each shows only a part of the whole chain.
func (c chain) with(other chain) chain {
	if other == 0 || other == c {
		return c
	}
	return c.merge(other)
}

func (c chain) merge(other chain) chain {
	long, short := max(c, other), min(c, other)
	if long.without(short) == 0 {
		return long
	}
	// Shells and JSON share most of their backslashes, so one that JSON lacks decides the name.
	if long.asQuotes().without(short.asQuotes()) == 0 {
		if short.count(inQuotes) > 0 && long&innermost == inJSON {
			return long&^innermost | inQuotes
		}
		return long
	}
	for missing := range inMargins + 1 {
		if short.count(missing) > 0 && long.count(missing) == 0 {
			long = long.around(missing)
		}
	}
	return long
}

// without returns what is left of part after those of its encodings that c has in the same order.
func (c chain) without(part chain) chain {
	for ; c != 0; c >>= 4 {
		if c&innermost == part&innermost {
			part >>= 4
		}
	}
	return part
}

func (c chain) asQuotes() chain {
	for shift := 0; c>>shift != 0; shift += 4 {
		if c>>shift&innermost == inJSON {
			c += (inQuotes - inJSON) << shift
		}
	}
	return c
}

// name returns the form in which a text has a value, such as "JSON in base64".
func (c chain) name(text, value []byte) string {
	isDiff := func(mark string) bool {
		return bytes.Equal(withLineEnds(text, "\n"), withLineEnds(value, "\n"+mark))
	}
	switch {
	case c == 0:
		return "plain"
	case c == inMargins && (isDiff("+") || isDiff("-")):
		return "diff"
	case c == inJSON && !json.Valid(slices.Concat([]byte(`"`), text, []byte(`"`))):
		return encodingNames[inQuotes]
	}
	var names []string
	for ; c != 0; c >>= 4 {
		names = append(names, encodingNames[c&innermost])
	}
	return strings.Join(names, " in ")
}
