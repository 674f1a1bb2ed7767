package vaultpolicy

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl"
	"github.com/hashicorp/hcl/hcl/ast"

	"github.com/dsvault/dsv/internal/base/textfile"
)

// These are the limits of one policy.
const (
	maxPolicy = 1 << 20 // bytes
	maxPaths  = 2000
)

// capability is a set of Vault's capabilities.
type capability uint16

const (
	canCreate capability = 1 << iota
	canRead
	canUpdate
	canPatch
	canDelete
	canList
	canScan
	denied

	everything = denied - 1
)

// capabilities maps Vault's names to capabilities. It has 0 for those that no route of a KV engine needs.
var capabilities = map[string]capability{
	"create": canCreate, "read": canRead, "update": canUpdate, "patch": canPatch, "delete": canDelete,
	"list": canList, "scan": canScan, "deny": denied, "sudo": 0, "subscribe": 0, "recover": 0,
}

// shorthands are the values of the old key "policy".
var shorthands = map[string]capability{
	"deny":  denied,
	"read":  canRead | canList,
	"write": canRead | canList | canCreate | canUpdate | canDelete,
	"sudo":  canRead | canList | canCreate | canUpdate | canDelete,
}

// constraints are the keys that put a condition on capabilities. DSV's rules have no conditions.
var constraints = map[string]capability{
	"allowed_parameters":                  everything,
	"denied_parameters":                   everything,
	"required_parameters":                 everything,
	"min_wrapping_ttl":                    everything,
	"max_wrapping_ttl":                    everything,
	"mfa_methods":                         everything,
	"control_group":                       everything,
	"list_scan_response_keys_filter_path": canList | canScan,
}

// harmlessKeys do not change who may use a secret.
var harmlessKeys = []string{"comment", "pagination_limit", "subscribe_event_types"}

// Policy is the path blocks of an ACL policy.
type Policy struct{ blocks []block }

type block struct {
	path   string
	allows capability
	// forbids are the capabilities that the block also removes from other blocks with the same path.
	forbids    capability
	constraint string // one of its keys that is in constraints
	expires    bool
}

// Parse reads a policy in HCL or JSON. It refuses an unknown key, since that may be a restriction.
func Parse(text []byte) (policy Policy, err error) {
	defer func() {
		if cause := recover(); cause != nil { // The parser panics on some malformed strings and numbers.
			err = fmt.Errorf("it is not valid HCL: %.200v", cause)
		}
	}()
	if err := checkText(text); err != nil {
		return Policy{}, err
	}
	file, err := hcl.ParseBytes(text)
	if err != nil {
		return Policy{}, fmt.Errorf("it is not valid HCL: %.200s", err)
	}
	for _, item := range file.Node.(*ast.ObjectList).Items {
		if keyOf(item, 0) == "name" {
			continue
		}
		b, err := parseBlock(item)
		if err != nil {
			return Policy{}, atLine(item, err)
		}
		policy.blocks = append(policy.blocks, b)
	}
	if len(policy.blocks) > maxPaths {
		return Policy{}, fmt.Errorf("it has %d paths, and the limit is %d", len(policy.blocks), maxPaths)
	}
	return policy, nil
}

var loneReturn = regexp.MustCompile(`\r[^\r\n]`)

// checkText refuses the texts of which HCL's parser would return only a part: malformed JSON, and comments that run on
// past a carriage return. It also refuses those that are too large or too deep for it.
func checkText(text []byte) error {
	if len(text) > maxPolicy {
		return fmt.Errorf("it is larger than %d MiB", maxPolicy>>20)
	}
	if at := loneReturn.FindIndex(text); at != nil {
		return fmt.Errorf("line %d ends in a carriage return alone: save it with LF or CRLF", textfile.Line(text, at[0]))
	}
	if err := checkDepth(text); err != nil {
		return err
	}
	if !isJSON(text) {
		return nil
	}
	if fault, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		return fmt.Errorf("line %d: it is not valid JSON: %w", textfile.Line(text, int(fault.Offset)), fault)
	}
	return nil
}

func keyOf(item *ast.ObjectItem, i int) string { return fmt.Sprint(item.Keys[i].Token.Value()) }

// atLine adds the line of an item to an error. Items from JSON have none.
func atLine(item *ast.ObjectItem, err error) error {
	if line := item.Pos().Line; line > 0 {
		return fmt.Errorf("line %d: %w", line, err)
	}
	return err
}

func parseBlock(item *ast.ObjectItem) (block, error) {
	body, isObject := item.Val.(*ast.ObjectType)
	if keyOf(item, 0) != "path" || len(item.Keys) != 2 || !isObject {
		return block{}, fmt.Errorf(`found %.60q where a policy has path "PATH" { capabilities = [...] }`, keyOf(item, 0))
	}
	b := block{path: strings.TrimPrefix(keyOf(item, 1), "/")}
	if strings.Contains(b.path, "+*") {
		return block{}, fmt.Errorf("path %.200q: Vault does not allow +*", b.path)
	}
	seen := map[string]bool{}
	for _, field := range body.List.Items {
		key := keyOf(field, 0)
		if seen[key] && constraints[key] == 0 {
			return block{}, fmt.Errorf("path %.200q: it has %s twice", b.path, key)
		}
		seen[key] = true
		if err := b.set(key, field.Val); err != nil {
			return block{}, fmt.Errorf("path %.200q: %w", b.path, err)
		}
	}
	if b.allows&denied != 0 {
		return block{path: b.path, forbids: everything}, nil
	}
	return b, nil
}

func (b *block) set(key string, value ast.Node) error {
	switch {
	case key == "capabilities":
		var names []string
		if hcl.DecodeObject(&names, value) != nil {
			return errors.New(`capabilities must be a list, like ["read"]`)
		}
		return b.allow(capabilities, names...)
	case key == "policy":
		var name string
		if hcl.DecodeObject(&name, value) != nil {
			return errors.New(`policy must be a string, like "read"`)
		}
		return b.allow(shorthands, name)
	case key == "expiration":
		b.expires = true
	case constraints[key] != 0:
		b.forbids |= constraints[key]
		b.constraint = key
	case !slices.Contains(harmlessKeys, key):
		return fmt.Errorf("the key %.60q is unknown", key)
	}
	return nil
}

func (b *block) allow(meanings map[string]capability, names ...string) error {
	for _, name := range names {
		meaning, known := meanings[name]
		if !known {
			return fmt.Errorf("the capability %.60q is unknown", name)
		}
		b.allows |= meaning
	}
	return nil
}
