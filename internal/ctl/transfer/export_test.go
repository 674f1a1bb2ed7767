package transfer

import (
	"io"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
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

func TestImportReadsAnExportedEnvFile(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const letters = "aZn7'\"$`\\#{}!~ ;&=\n\t"
	for range 3000 {
		password := make([]byte, 1+random.IntN(12))
		for i := range password {
			password[i] = letters[random.IntN(len(letters))]
		}
		asEnv := func(all Secrets) ([]byte, error) { return all.EncodeEnv(dotenv.Dialect{}) }
		for _, encode := range []func(Secrets) ([]byte, error){asEnv, Secrets.EncodeShellExport} {
			text, err := encode(Secrets{"PW": dsv.SecretOf(password), "Z": dsv.SecretOf([]byte("z"))})
			if err != nil || !strings.HasPrefix(string(text), "PW=") {
				t.Fatalf("%q is exported as %q, %v", password, text, err)
			}
			if got, err := importDotenv(string(text), io.Discard); err != nil || got["PW"] != string(password) {
				t.Fatalf("%q is exported as %q, which gives %q, %v", password, text, got, err)
			}
		}
	}
}

func TestImportReadsAnExportForAnyProgram(t *testing.T) {
	for _, name := range []string{"compose", "docker", "dotenv", "dotenvx", "next", "node", "python", "systemd", "sh"} {
		dialect, _ := dotenv.ParseDialect(name)
		for _, password := range []string{`"a"`, `'a'`, `it's "a"`, `a #b`, `a\nb`, `a$b`} {
			text, err := Secrets{"PW": dsv.SecretOf([]byte(password))}.EncodeEnv(dialect)
			if err != nil { // The program cannot read such a value.
				continue
			}
			got, err := importDotenv(string(text), io.Discard)
			mayRefuse := name == "sh" && err != nil // Only the name of its file says that it is a script.
			if got["PW"] != password && !mayRefuse {
				t.Errorf("%q is exported as %q, which gives %q, %v", password, text, got, err)
			}
		}
	}
}

func TestImportGuessesInNoOtherFile(t *testing.T) {
	const exported = `A="it's\$x"` + "\n"
	for _, text := range []string{"A=a#b\n", `A="a$b"` + "\n", "# mine\n" + exported, "B=b\n" + exported} {
		if got, err := importDotenv(text, io.Discard); err == nil {
			t.Errorf("%q gives %q, although no export writes it", text, got)
		}
	}
}
