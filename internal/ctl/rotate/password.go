package rotate

import (
	"crypto/rand"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

const (
	defaultLength = 32
	minLength     = 16
	maxLength     = 256 // MySQL takes no more.

	punctuation = "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"
)

// PasswordFormat describes new passwords. Without symbols they need no escapes in a URL or a file.
type PasswordFormat struct {
	Length  int
	Symbols string // beside letters and digits
}

func (s PasswordFormat) check() error {
	switch {
	case s.Length < minLength || s.Length > maxLength:
		return dsv.Invalid("length", fmt.Sprintf("must be from %d to %d", minLength, maxLength))
	case strings.Trim(s.Symbols, punctuation) != "" || len(s.Symbols) > len(punctuation):
		return dsv.Invalid("symbols", "must list some of "+punctuation)
	}
	return nil
}

// generate returns a random password that has a character of each class, as password policies demand.
func (s PasswordFormat) generate() string {
	classes := []string{"abcdefghijklmnopqrstuvwxyz", "ABCDEFGHIJKLMNOPQRSTUVWXYZ", "0123456789", s.Symbols}
	alphabet := strings.Join(classes, "")
	password := make([]byte, s.Length)
	isMissing := func(class string) bool { return class != "" && !strings.ContainsAny(string(password), class) }
	for slices.ContainsFunc(classes, isMissing) {
		for i := range password {
			n, _ := rand.Int(rand.Reader, big.NewInt(int64(len(alphabet)))) // That reader does not fail.
			password[i] = alphabet[n.Int64()]
		}
	}
	return string(password)
}
