// Package parse reads numbers, durations, times and label selectors as people and common tools write them. Flags,
// files, HTTP parameters and the console all use it.
//
// An error says what to write, and never repeats the text, which may be a misplaced secret.
package parse

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// maxText is the length beyond which a text is refused unread.
const maxText = 256

// pattern compiles an expression at its first use, so that a program's start does not pay for it.
func pattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

var (
	decimalSyntax  = pattern(`^[+-]?\d+(_\d+)*$`)
	prefixedSyntax = pattern(`^[+-]?0[xXoObB]`)
	floatSyntax    = pattern(`^[+-]?(\d+(_\d+)*\.?\d*|\.\d+)([eE][+-]?\d+)?$`)
)

// Int reads a whole number from low to high. It is decimal even with leading zeros. Only the prefixes 0x, 0o and
// 0b name another base.
func Int(text string, low, high int64) (int64, error) {
	n, err := parseInteger(text, big.NewInt(low), big.NewInt(high))
	return n.Int64(), err
}

// Uint is Int for numbers without a sign.
func Uint(text string, low, high uint64) (uint64, error) {
	n, err := parseInteger(text, new(big.Int).SetUint64(low), new(big.Int).SetUint64(high))
	return n.Uint64(), err
}

// parseInteger reads a whole number from low to high. With an error it returns zero, not nil.
func parseInteger(text string, low, high *big.Int) (*big.Int, error) {
	text = strings.TrimSpace(text)
	n := new(big.Int)
	ok := false
	switch {
	case len(text) > maxText:
	case decimalSyntax().MatchString(text):
		_, ok = n.SetString(strings.ReplaceAll(text, "_", ""), 10)
	case prefixedSyntax().MatchString(text):
		_, ok = n.SetString(text, 0)
	}
	tooLarge := ok && n.Cmp(high) > 0
	tooSmall := ok && n.Cmp(low) < 0
	// Naming the bounds of a machine word would only distract, unless the number exceeds them.
	nameHigh := tooLarge || high.BitLen() < 31
	nameLow := tooSmall || low.BitLen() < 31
	switch {
	case ok && !tooLarge && !tooSmall:
		return n, nil
	case nameHigh:
		return new(big.Int), fmt.Errorf("must be a whole number from %d to %d", low, high)
	case nameLow:
		return new(big.Int), fmt.Errorf("must be a whole number of %d or more", low)
	}
	return new(big.Int), errors.New("must be a whole number")
}

// Float reads a finite decimal number.
func Float(text string) (float64, error) {
	text = strings.TrimSpace(text)
	if len(text) <= maxText && floatSyntax().MatchString(text) {
		if f, err := strconv.ParseFloat(strings.ReplaceAll(text, "_", ""), 64); err == nil {
			return f, nil
		}
	}
	if n, err := Int(text, math.MinInt64, math.MaxInt64); err == nil {
		return float64(n), nil
	}
	return 0, errors.New("must be a number such as 0.1")
}
