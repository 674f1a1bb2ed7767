package valuepart

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

func TestParts(t *testing.T) {
	line := func(letter string) string { return strings.Repeat(letter, 64) + "\n" }
	key := "-----BEGIN PRIVATE KEY-----\n" + line("A") + line("B") + line("C") + "-----END PRIVATE KEY-----\n"
	for value, want := range map[string]string{
		`{"a":{"b":["x",12]},"c":true,"d":""}`: "K#a.b.0=x, K#a.b.1=12",
		`{"url":"redis://:pw@h"}`:              "K#url=redis://:pw@h, K#url (password of the URL)=pw",
		"postgres://u:a%40b@h1,h2/db":          "K (password of the URL)=a%40b, K (password of the URL)=a@b",
		"jdbc:mysql://h/db?password=pw&a=b":    "K (password of the URL)=pw",
		"https://h:443/path":                   "",
		key:                                    "K (line of the key)=" + strings.Repeat("B", 64),
	} {
		got := lists.Map(Split(dsv.SecretOf([]byte(value))), func(p Part) string { return p.Name("K") + "=" + string(p.Text.Reveal()) })
		if got[0] != "K="+strings.TrimSpace(value) || strings.Join(got[1:], ", ") != want {
			t.Errorf("%s: %q", value, got)
		}
	}
}
