package repo

import (
	"testing"

	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/need"
)

const httpGuide = "docs/guide/http.md"

func typeHTTPGuide(t *testing.T, exports string) {
	need.Program(t, "curl")
	typePage(t, exports, httpGuide)
	firstNodeDown := exports + "\nDSV_ADDR=" + brokenNode(t) + ",$DSV_ADDR"
	t.Run("python", func(t *testing.T) {
		need.Program(t, "python3")
		runProgram(t, firstNodeDown, httpGuide, "python", "get.py", `python3 "$1"`, "hunter2\n")
		writer := examples(t, httpGuide, "python") + examples(t, httpGuide, "py")
		if got, want := typeScript(t, firstNodeDown, `python3 -c "$1"`, writer), "hunter2\nAPI_KEY 2\n"; got != want {
			t.Errorf("with the writes, the program printed %q, want %q", got, want)
		}
		runPythonAsPod(t, exports)
	})
	t.Run("node", func(t *testing.T) {
		need.Program(t, "node")
		command := `NODE_EXTRA_CA_CERTS="$DSV_CA" node --no-warnings "$1"`
		runProgram(t, firstNodeDown, httpGuide, "js", "get.mjs", command, "hunter2\n")
	})
}

// runPythonAsPod runs the program with only a JWT. It then ends that login, so the next read needs a new one.
func runPythonAsPod(t *testing.T, exports string) {
	kubernetes := issuer.Start(t)
	jwt := kubernetes.Sign(issuer.Claims{
		"aud":           "dsv",
		"sub":           "system:serviceaccount:demo:web",
		"kubernetes.io": map[string]any{"namespace": "demo", "serviceaccount": map[string]any{"name": "web"}},
	})
	typeScript(t, exports, `printf %s "$2" >ca.pem
dsvctl issuer create pods --url "$1" --ca-file ca.pem
dsvctl role create pod --rule demo/http=read
dsvctl binding create pods/web --role pod --audience dsv --service-account demo/web`, kubernetes.URL, kubernetes.CA)

	program := examples(t, httpGuide, "python") + `
first = token
send("/v1/token/revoke", {"Authorization": "Bearer " + token}, b"")
print(get("/v1/ns/demo%2Fhttp/secrets/DB_PASSWORD").decode(), token != first)
`
	got := typeScript(t, exports, `printf %s "$1" >jwt
unset DSV_TOKEN_FILE
DSV_JWT_FILE=jwt python3 -c "$2"`, jwt, program)
	if want := "hunter2\nhunter2 True\n"; got != want {
		t.Errorf("the pod printed %q, want %q", got, want)
	}
}
