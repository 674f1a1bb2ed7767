package secretfile

import (
	"cmp"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"
)

// toolOutput is a document that another tool has printed, in one of the shapes.
type toolOutput struct {
	*shape
	items    []member // only those of a keyed shape have names
	envelope *yaml.Node
	itemsKey string // the member of the envelope that has the items
}

// lookup returns the value at a path in an object, or nil. It follows no merge keys, since tools print none.
func lookup(n *yaml.Node, path string) *yaml.Node {
	for name := range strings.SplitSeq(path, "/") {
		if n == nil || n.Kind != yaml.MappingNode || name == "" {
			return nil
		}
		pairs := n.Content
		n = nil
		for pair := range slices.Chunk(pairs, 2) {
			if pair[0].Value == name {
				n = cmp.Or(pair[1].Alias, pair[1])
			}
		}
	}
	return n
}

// isGiven reports whether a value is present, and neither null nor an empty list.
func isGiven(n *yaml.Node) bool {
	return n != nil && n.ShortTag() != "!!null" && (n.Kind != yaml.SequenceNode || len(n.Content) > 0)
}

// toolOutputOf returns a document as the output of a tool, or nil if it has none of the shapes.
func toolOutputOf(root *yaml.Node) *toolOutput {
	for _, s := range shapes {
		standsAlone := !s.inList || root.Kind == yaml.SequenceNode
		if items := s.itemsOf(root); items != nil && standsAlone {
			return &toolOutput{shape: s, items: items}
		}
		for _, name := range s.envelopes {
			items := s.itemsOf(lookup(root, name))
			// A file that only names secrets of the tool, among members of its own, is not the tool's output.
			isListing := items != nil && hasOnly(root, append(slices.Clip(s.envelopeMembers), name))
			if isListing || slices.ContainsFunc(items, s.hasValue) || s.isEmptyEnvelope(root, name) {
				return &toolOutput{shape: s, items: items, envelope: root, itemsKey: name}
			}
		}
	}
	return nil
}

// isEmptyEnvelope reports whether a document is an envelope whose list of that name is empty, or is replaced
// by a list of errors.
func (s *shape) isEmptyEnvelope(root *yaml.Node, name string) bool {
	items := lookup(root, name)
	list := cmp.Or(items, lookup(root, "Errors"), lookup(root, "InvalidParameters"))
	if isGiven(items) || list == nil || list.Kind != yaml.SequenceNode {
		return false
	}
	return hasOnly(root, append(slices.Clip(s.envelopeMembers), name))
}

func hasOnly(object *yaml.Node, names []string) bool {
	for pair := range slices.Chunk(object.Content, 2) {
		if !slices.Contains(names, pair[0].Value) {
			return false
		}
	}
	return true
}

// itemsOf returns the items of a value, or nil unless all of it consists of items.
func (s *shape) itemsOf(n *yaml.Node) (items []member) {
	switch {
	case n == nil:
	case s.keyed && n.Kind == yaml.MappingNode:
		for pair := range slices.Chunk(n.Content, 2) {
			if !s.fits(pair[1]) {
				return nil
			}
			items = append(items, member{pair[0].Value, pair[0].Line, pair[1]})
		}
	case !s.keyed && n.Kind == yaml.SequenceNode:
		for _, item := range n.Content {
			if !s.fits(item) {
				return nil
			}
			items = append(items, member{line: item.Line, value: item})
		}
	case !s.keyed && s.fits(n):
		items = []member{{line: n.Line, value: n}}
	}
	return items
}

func (s *shape) hasValue(item member) bool {
	return isGiven(lookup(item.value, s.value)) || isGiven(lookup(item.value, s.base64)) || isGiven(lookup(item.value, s.fields))
}

func (s *shape) fits(item *yaml.Node) bool {
	if slices.ContainsFunc(s.has, func(path string) bool { return lookup(item, path) == nil }) {
		return false
	}
	if s.only != nil && !hasOnly(item, s.only) {
		return false
	}
	signature := lookup(item, s.signature)
	return s.signature == "" || signature != nil && s.pattern().MatchString(signature.Value)
}

// toolOutputsOf returns nil unless each document is the output of a tool.
func toolOutputsOf(roots []*yaml.Node) (all []*toolOutput) {
	for _, root := range roots {
		a := toolOutputOf(root)
		if a == nil {
			return nil
		}
		all = append(all, a)
	}
	return all
}

// readToolOutputs reads the secrets of each output. advice is appended to the note that names the tool.
func (w *walker) readToolOutputs(all []*toolOutput, advice string) {
	noted := map[string]bool{}
	for i, a := range all {
		note := "this is what " + a.tool + " prints, so only its secrets are taken" + advice
		loose := w.format.Syntax() + looseSuffix
		switch unknown, what := w.firstUnknown(a); {
		case len(a.items) == 0:
			note = "an answer has no secrets"
		case unknown != nil && w.format == loose:
			note = what + " is unknown, and is ignored like any other such member: check that the values are neither encoded nor encrypted"
		case unknown != nil:
			w.fail(unknown, what+" is unknown, so the values may be encoded, encrypted or meant for different environments. "+
				"If they are the secrets themselves, --format "+string(loose)+" takes them anyway"+advice)
			return
		}
		if !noted[note] {
			noted[note] = true
			w.Notes = append(w.Notes, note)
		}
		for _, name := range incompleteMembers {
			isContinued := i < len(all)-1 && slices.Contains(pageMembers, name)
			if n := lookup(a.envelope, name); isGiven(n) && !isContinued && w.format != loose {
				w.fail(n, name+" shows that some secrets are missing from this output, or listed separately. "+
					"To import only those that are here, give --format "+string(loose))
				return
			}
		}
		for _, item := range a.items {
			w.item(a.shape, item, advice)
		}
	}
}

// item reads the secret, or the fields, of one item.
func (w *walker) item(s *shape, item member, advice string) {
	lacksValue := "has no value in this output of " + s.tool + ": import what " + cmp.Or(s.get, "the tool") + " prints"
	if s.fields != "" {
		if fields := lookup(item.value, s.fields); fields != nil && fields.Kind == yaml.MappingNode {
			first := len(w.Fields)
			w.object(fields, nil)
			for i := first; i < len(w.Fields); i++ { // The user cannot change the names in a tool's output.
				w.Fields[i].Path = pathOf(strings.Join(w.Fields[i].Path, "/"))
			}
		} else {
			w.fail(item.value, "the entry "+lacksValue+advice)
		}
		return
	}
	if name := lookup(item.value, s.name); name != nil {
		item.name = name.Value
	} else if !s.keyed {
		item.name = s.pattern().FindStringSubmatch(lookup(item.value, s.signature).Value)[1]
	}
	f := Field{Line: item.line, Fault: lacksValue}
	plain, encoded := lookup(item.value, s.value), lookup(item.value, s.base64)
	switch hidden := lookup(item.value, "secretValueHidden"); {
	case hidden != nil && hidden.Value == "true": // Infisical puts a text of its own in the value's place.
	case isGiven(plain):
		f = member{line: item.line, value: plain}.field(nil)
		f.Note = ""
		f.HasPlaceholder = false
		f.Attributes.JSON = s.objects && isJSONObject(f.Value)
	case isGiven(encoded):
		f = decoded(member{line: item.line, value: encoded}.field(nil), lookup(item.value, s.checksum))
	}
	if s.refine != nil && f.Fault == "" {
		s.refine(&f, item.value)
	}
	w.budget -= len(item.name) + len(f.Value)
	if w.budget < 0 {
		w.fail(item.value, tooManyAliases)
		return
	}
	f.Path = pathOf(item.name)
	w.Fields = append(w.Fields, f)
}

var toStandardBase64 = strings.NewReplacer("-", "+", "_", "/")

// decoded decodes a field from either alphabet of base64, and compares it with the checksum if there is one.
func decoded(f Field, checksum *yaml.Node) Field {
	f.Value = toStandardBase64.Replace(f.Value)
	f.decodeBase64("is not base64, as the tool prints it: run the tool again")
	if f.Fault != "" || !isGiven(checksum) {
		return f
	}
	sum := crc32.Checksum([]byte(f.Value), crc32.MakeTable(crc32.Castagnoli))
	if strconv.FormatUint(uint64(sum), 10) != checksum.Value {
		f.Fault = "does not match its checksum: run the tool again"
	}
	return f
}
