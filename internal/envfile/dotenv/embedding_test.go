package dotenv

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/long"
)

// faultsWith says what run and render refuse when S is value, and any other secret is "x".
func faultsWith(t *testing.T, text, value string) string {
	t.Helper()
	f := parse(t, []byte(text+"\n"))
	given := lookup(secrets("S", value, "X", "x"))
	full := f.WithVariables(given, func(string) (string, bool) { return "", false })
	_, run := full.Variables()
	_, render := Render(f, given, Dialect{})
	var passed, written string
	for _, f := range run {
		passed += f.Name + " " + f.Detail + "\n"
	}
	for _, f := range render {
		written += f.Name + " " + f.Detail + "\n"
	}
	if passed != written {
		t.Errorf("%s with %q: run says %q, render %q", text, value, passed, written)
	}
	return passed
}

// Beside other text a secret has only letters, digits and . _ -, whatever the text is.
func TestSecretsBesideText(t *testing.T) {
	texts := []string{"U=postgres://app:secret(S)@db/app", "U=https://secret(S).example.com/", "U=Server=db;Password=secret(S);", "U='host=db password=secret(S)'", "U=u:secret(S)@tcp(db:3306)/app",
		`U='{"key":"secret(S)"}'`, "U=curl secret(S)", "U=/data/secret(S)/x", "U=secret(S)secret(X)", "U=secret(S),b", "U='secret(S) '", "U=jdbc:mysql://db/x?password=secret(S)",
		"T=secret(S)\nU=http://u:${T}@db/x", "U=http://u:$T@db/x\nT=secret(S)", "T=secret(S)\nV=${T}\nU='a ${V:-x}'", "U=a${T}\nT=${V}\nV=${W}\nW=secret(S)", "T=secret(S)\nU=${NO:-${T}}", "a.b=secret(S)\nU=x${a.b}"}
	for _, text := range texts {
		for _, value := range []string{"hunter2", "a", "_", "A.b-c_d--", "0"} {
			if reported := faultsWith(t, text, value); reported != "" {
				t.Errorf("%s with %q: %s", text, value, reported)
			}
		}
		if reported := faultsWith(t, text, "http://u:p@h"); !strings.Contains(reported, "U has other text beside secret(S)") || !strings.Contains(reported, "it is a URL, so write that into the file") || strings.Contains(reported, "urlencode") {
			t.Errorf("%s with a URL: %q", text, reported)
		}
		for _, value := range []string{"", ".", "..", ".a", "-a", "~", "é", "a b", "a\n", "x@evil.example/", "a:b", "a%4", "a/b", `a"b`, "a'", "a;b", "a&b", "a=", "a,b", "$a", "a+b", "a*", `a\`} {
			if reported := faultsWith(t, text, value); !strings.Contains(reported, "U has other text beside secret(S)") || !strings.HasSuffix(reported, "store the whole value as one secret, and write U=secret(U)\n") {
				t.Errorf("%s with %q: %q", text, value, reported)
			}
			followed := strings.NewReplacer("T=secret(S)", "T=secret(S)", "secret(S)", "urlencode(S)", "${T}", "urlencode(S)", "$T", "urlencode(S)").Replace(text)
			if strings.Contains(text, "${NO:-") || strings.Contains(text, "a${T}") { // no reference may stand there
				followed = text
			}
			if advised, works := strings.Contains(faultsWith(t, text, value), "write urlencode(S); else"), faultsWith(t, followed, value) == ""; advised != works {
				t.Errorf("%s with %q: urlencode() is advised: %v, and works: %v", text, value, advised, works)
			}
		}
	}
	for _, text := range []string{"U=secret(S)", `U="secret(S)"`, "T=secret(S)\nU=${T}", "T=secret(S)\nU='${T}'\nV=$U", "T=secret(S)\nU=${T:-x}", "T=urlencode(S)"} {
		if reported := faultsWith(t, text, "http://u:p@ss@h/x?a#b"); reported != "" {
			t.Errorf("%s: %s", text, reported)
		}
	}
}

// urlencode() stands where every program decodes it, and changes no other part.
func TestEncodedSecrets(t *testing.T) {
	for text, fits := range map[string]bool{
		"U=postgres://app:urlencode(S)@db/app":                       true,
		"U=postgres://urlencode(S):secret(X)@secret(X):5432/app":     true,
		"U=https://urlencode(S)@sentry.example/1":                    true,
		"U=redis://:urlencode(S)@${HOST:-localhost}:6379/0":          true,
		"U=mongodb://u:urlencode(S)@h1:1,h2:2/x?replicaSet=r":        true,
		"U=smtp://me@shop.example:urlencode(S)@mail.example:587":     true,
		"U=https://hooks.example/a/urlencode(S)/b?c#d":               true,
		"U=https://h/{z}/{x}.png?to=a@b&key=urlencode(S)&c=d":        true,
		"U=postgres://db/x?user=a&password=urlencode(S)":             true,
		"API=https://h/v1\nU=\"${API}/x?key=urlencode(S)\"":          true,
		"U=$API/urlencode(S)/x\nH=h\nAPI=https://$H:8443":            true,
		"API=https://h/v1#\nU=${API}?key=urlencode(S)":               false,
		"API=h\nU=${API}/urlencode(S)":                               false,
		"API=https://h\nAPI=x\nU=${API}/urlencode(S)":                false, // readers differ about which is meant
		"U=${API}/urlencode(S)":                                      false,
		"T=postgres://u:urlencode(S)@h/x\nU=\"${T}?schema=a\"":       true,
		"T=http://u:urlencode(S)@h\nU=$T/a?b=c\nV=${U}":              true,
		"T=http://u:urlencode(S)@h\nU=${T}@evil.example":             false,
		"T=http://u:urlencode(S)@h\nU=${T}/?next=${T}":               false,
		"T=http://u:urlencode(S)@h\nU=x${T}":                         false,
		"T=http://u:urlencode(S)@h\nT=x\nU=${T}/a":                   false,
		"U=https://urlencode(S)/x":                                   false, // the host
		"U=https://urlencode(S).example.com/":                        false,
		"U=https://u:p@urlencode(S)/x":                               false,
		"U=https://h:urlencode(S)/x":                                 false, // the port
		"U=urlencode(S)://h/x":                                       false, // the scheme
		"U=https://h/x?urlencode(S)":                                 false, // more than one parameter
		"U=https://h/x?urlencode(S)=a":                               false,
		"U=https://h/x?next=http://urlencode(S).example.com/":        false, // decoded once, it is a URL
		"U=https://h/x#urlencode(S)":                                 false,
		"U=https://h/a-urlencode(S)":                                 false,
		"U=s3://bucket/urlencode(S)":                                 false, // no program decodes these
		"U=/data/urlencode(S)":                                       false,
		"U='host=db password=urlencode(S)'":                          false,
		"U=Server=db;Password=urlencode(S);":                         false,
		"U=Endpoint=sb://h/;SharedAccessKey=urlencode(S)":            false,
		"U=jdbc:sqlserver://db;user=a;password=urlencode(S)":         false,
		"U=jdbc:mariadb://db/x?user=a&password=urlencode(S)":         false,
		`U='{"password":"urlencode(S)"}'`:                            false,
		"U=u:urlencode(S)@tcp(db:3306)/x":                            false,
		"U=mysql://u:urlencode(S)@tcp(db:3306)/x":                    false,
		"U=curl https://u:urlencode(S)@h/x":                          false,
		"T=urlencode(S)\nU=curl https://u:${T}@h/x":                  false,
		"T=https://u:urlencode(S)@h\nU='{\"url\":\"${T}\",\"a\":1}'": false,
	} {
		for _, value := range []string{"p@ss/w:r?d#%+ &=;,[]\\é\n", "a/.b/..c"} {
			reported := faultsWith(t, text, value)
			helps := strings.HasSuffix(reported, "store the whole value as one secret, and write U=secret(U)\n") &&
				(strings.Contains(reported, "beside urlencode(S), which can only be used as") || strings.Contains(text, "${T}"))
			if (reported == "") != fits || !fits && !helps {
				t.Errorf("%s with %q: %q", text, value, reported)
			}
		}
		for _, value := range []string{"", ".", "..", "a/../b", `..\b`, "a/.", "\xff"} {
			if reported := faultsWith(t, text, value); reported == "" {
				t.Errorf("%s takes %q", text, value)
			}
		}
	}
}

// Who has written %40 in a password does not get %2540 by our advice.
func TestEncodedBefore(t *testing.T) {
	for value, reported := range map[string]bool{"p%40ss": true, "p@ss": false, "100%": false} {
		if got := strings.Contains(faultsWith(t, "PW=secret(S)\nU=http://u:${PW}@h/", value), "urlencode(S), and store S without"); got != reported {
			t.Errorf("%s: told %v", value, got)
		}
	}
}

// A secret is followed through lines that grow and lines in a ring, and in good time.
func TestSecretsBehindManyVariables(t *testing.T) {
	long.Only(t)
	for _, text := range []string{
		"A=secret(S)\n" + strings.Repeat("A=${A}${A}\n", 30) + "U=a${A}",
		"B=${A}\nA=${B}\nA=secret(S)\nU=a${B}",
		"U=a${A}\n" + strings.Repeat("A=${A}\n", 100_000) + "A=secret(S)",
	} {
		if reported := faultsWith(t, text, "x@evil.example/"); !strings.Contains(reported, "U has other text") {
			t.Errorf("%.40s: %.100s", text, reported)
		}
	}
}
