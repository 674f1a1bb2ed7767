package transfer

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/dotenv"
)

func TestEachDialectTakesANamespace(t *testing.T) {
	all := Secrets{"URL": dsv.SecretOf([]byte("a b#c")), "PORT": dsv.SecretOf([]byte("80"))}
	for _, name := range dotenv.Dialects() {
		dialect, _ := dotenv.ParseDialect(name)
		want := "a b#c"
		if name == "k8s" {
			want = "YSBiI2M="
		}
		text, err := all.EncodeEnv(dialect)
		if err != nil || !strings.Contains(string(text), want) || !strings.Contains(string(text), "PORT") {
			t.Errorf("%s: %q, %v", name, text, err)
		}
	}
}
