package config

import (
	"errors"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/dsvault/dsv/internal/base/parse"
)

// Size is a number of bytes. In YAML it is a number, which B, KiB, MiB or GiB may follow.
type Size int64

const maxSize = 1 << 62

// units lists the units of a Size, largest first.
var units = []struct {
	name string
	size Size
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"B", 1}}

// UnmarshalYAML reads the form that String writes, and plain numbers.
func (s *Size) UnmarshalYAML(node *yaml.Node) error {
	text := node.Value
	unit := Size(1)
	for _, u := range units {
		if number, ok := strings.CutSuffix(text, u.name); ok {
			text = strings.TrimSpace(number)
			unit = u.size
			break
		}
	}
	n, err := parse.Int(text, 0, maxSize/int64(unit))
	if err != nil {
		return errors.New("must be a size such as 1MiB, 512KiB or a number of bytes")
	}
	*s = Size(n) * unit
	return nil
}

// String returns the shortest exact form, such as "256MiB".
func (s Size) String() string {
	for _, u := range units {
		if s != 0 && s%u.size == 0 {
			return strconv.FormatInt(int64(s/u.size), 10) + u.name
		}
	}
	return strconv.FormatInt(int64(s), 10)
}
