package auth

import (
	"fmt"
	"testing"
)

func TestCheckDigitsFindTypos(t *testing.T) {
	for n := range 100 {
		chain := NewChain(Chain{Static: fmt.Sprintf("%016x", n)})
		if checked, err := CheckAccessor(chain.AccessorText()); checked || err != nil {
			t.Fatalf("an accessor without check digits is checked: %t, %v", checked, err)
		}
		right := chain.CheckedAccessorText()
		if checked, err := CheckAccessor(right); !checked || err != nil || !IsAccessor(right) {
			t.Fatalf("%s is checked: %t, %v", right, checked, err)
		}
		var typos []string
		for i := range right {
			for _, digit := range "0123456789abcdef" {
				typos = append(typos, right[:i]+string(digit)+right[i+1:])
			}
			if i > 0 {
				typos = append(typos, right[:i-1]+right[i:i+1]+right[i-1:i]+right[i+1:])
			}
		}
		for _, typo := range typos {
			if _, err := CheckAccessor(typo); err == nil && typo != right {
				t.Fatalf("%s passes for %s", typo, right)
			}
		}
	}
}
