// Package flags makes the flags of a program read numbers and durations with package parse. Commands declare their
// flags as usual, with IntVar, DurationVar and so on.
package flags

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/base/parse"
)

// Adopt changes the flags of a command and of all commands below it. Call it once the tree is complete.
func Adopt(root *cobra.Command) {
	adoptTree(root)
	// Cobra adds --help and --version late, so the switches are changed only when a help is printed.
	usage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		cmd.LocalFlags().VisitAll(listByName)
		cmd.InheritedFlags().VisitAll(listByName)
		return usage(cmd)
	})
}

// listByName makes the help list a switch as --force, where package pflag would write --force[=true|false].
// That package recognizes a switch by a method, which the wrapper hides.
func listByName(f *pflag.Flag) {
	if f.Value.Type() == "bool" {
		f.Value = struct{ pflag.Value }{f.Value}
	}
}

func adoptTree(cmd *cobra.Command) {
	cmd.Flags().VisitAll(adopt)
	cmd.PersistentFlags().VisitAll(adopt)
	for _, child := range cmd.Commands() {
		adoptTree(child)
	}
}

func adopt(f *pflag.Flag) {
	if _, done := f.Value.(*value); done {
		return
	}
	kind := f.Value.Type()
	element, isList := strings.CutSuffix(kind, "Slice")
	normalize, known := normalizers[element]
	if !known || isList && element == "string" {
		return
	}
	if isList {
		normalize = eachOf(normalize)
	}
	f.Value = &value{Value: f.Value, normalize: normalize}
	// The help omits a default only if it recognizes it as the zero value of its type.
	if f.DefValue == "0s" || isList && f.DefValue == "[]" {
		f.DefValue = "0"
	} else if d, err := time.ParseDuration(f.DefValue); err == nil && kind == "duration" {
		f.DefValue = parse.FormatDuration(d)
	}
}

// A normalizer turns a text into the spelling that package pflag reads with the same meaning.
type normalizer func(string) (string, error)

// normalizers has the types of flags that hold one value.
var normalizers = map[string]normalizer{
	"string": unchanged, "time": unchanged, "when": unchanged,
	"int": signed(math.MaxInt), "int8": signed(math.MaxInt8), "int16": signed(math.MaxInt16),
	"int32": signed(math.MaxInt32), "int64": signed(math.MaxInt64),
	"uint": unsigned(math.MaxUint), "uint8": unsigned(math.MaxUint8), "uint16": unsigned(math.MaxUint16),
	"uint32": unsigned(math.MaxUint32), "uint64": unsigned(math.MaxUint64),
	"duration": func(text string) (string, error) {
		d, err := parse.Duration(text)
		return d.String(), err
	},
}

func unchanged(text string) (string, error) { return text, nil }

func signed(high int64) normalizer {
	return func(text string) (string, error) {
		n, err := parse.Int(text, -high-1, high)
		return strconv.FormatInt(n, 10), err
	}
}

func unsigned(high uint64) normalizer {
	return func(text string) (string, error) {
		n, err := parse.Uint(text, 0, high)
		return strconv.FormatUint(n, 10), err
	}
}

func eachOf(normalize normalizer) normalizer {
	return func(text string) (_ string, err error) {
		items := strings.Split(text, ",")
		for i := range items {
			if items[i], err = normalize(items[i]); err != nil {
				return "", err
			}
		}
		return strings.Join(items, ","), nil
	}
}

// value wraps the value that a command has declared.
type value struct {
	pflag.Value
	normalize normalizer
}

func (v *value) Set(text string) error {
	text, err := v.normalize(text)
	if err != nil {
		return err
	}
	return v.Value.Set(text)
}
