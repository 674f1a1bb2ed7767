package transfer

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

// importFile returns what a file gives without any flag, as NAME=value or "refused", and all that is said about it.
func importFile(name, text string) (got, said string) { return importAs("", name, text) }

// importAs is importFile with a value of --format.
func importAs(format, name, text string) (got, said string) {
	var notes strings.Builder
	in := Importer{Namespace: "a", Format: format, Note: notesTo(&notes)}
	err := in.ReadFile(name, []byte(text))
	if err == nil {
		_, _, err = in.Result(name)
	}
	if err != nil {
		return "refused", fmt.Sprint(&notes, err, dsv.AsError(err).Faults)
	}
	var values []string
	for _, name := range slices.Sorted(maps.Keys(in.all)) {
		values = append(values, name+"="+string(in.all[name].Reveal()))
	}
	return strings.Join(values, " "), notes.String()
}

func TestCiphertextIsNeverTakenInSilence(t *testing.T) {
	text, err := os.ReadFile("testdata/ciphertext.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct{ Tool, Name, Text string }
	if err := json.Unmarshal(text, &cases); err != nil || len(cases) == 0 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	for _, c := range cases {
		if c.Name == "" {
			c.Name = "B"
			if got, said := importFile("secrets", c.Text); got != "refused" || !strings.Contains(said, "encrypted by "+c.Tool+",") {
				t.Errorf("a file of %s gives %s: %s", c.Tool, got, said)
			}
		}
		for _, file := range []string{fmt.Sprintf("{%q: %q}", c.Name, c.Text), fmt.Sprintf("%s='%s'", c.Name, c.Text)} {
			if got, said := importFile("secrets", file); got != "refused" || !strings.Contains(said, "encrypted by "+c.Tool) {
				t.Errorf("%s gives %s: %s", file, got, said)
			}
		}
	}
}

func TestOwnFileThatLooksLikeAnAnswer(t *testing.T) {
	for _, c := range []struct{ format, text, want string }{
		{"json:plain", `{"Name": "a", "Value": "b", "Type": "String"}`, "Name=a Type=String Value=b"},
		{"json:plain", `{"lease_duration": 1, "renewable": true, "data": "x"}`, "data=x lease_duration=1 renewable=true"},
		{"yaml:plain", "Name: a\nSecretString: b\n", "Name=a SecretString=b"},
		{"yaml:plain", "db:\n  computed: x\n", "db:computed=x"},
	} {
		if _, said := importFile("-", c.text); !strings.Contains(said, "--format "+c.format) {
			t.Errorf("%s does not name %s: %s", c.text, c.format, said)
		}
		if got, said := importAs(c.format, "-", c.text); got != c.want || said != "" {
			t.Errorf("%s as %s gives %q, and says %s", c.text, c.format, got, said)
		}
	}
	if _, said := importFile("-", `[{"Name": "a", "Value": "b"}]`); strings.Contains(said, ":plain") {
		t.Errorf("a list has no plain reading, but the note is: %s", said)
	}
	if _, said := importAs("json:plain", "-", strings.Repeat(`{"a":`, 2000)); !strings.Contains(said, "too deeply") {
		t.Errorf("the depth is not checked: %s", said)
	}
}

func TestFilesWithoutFlags(t *testing.T) {
	for _, c := range []struct{ name, text, want, says string }{
		// The lines of a .env file are read under any extension.
		{"a.toml", "A=b\nC=\nD=e f", "A=b D=e f", "read as .env"},
		{"a.toml", "A=\"b\"\nC=\"\"", "A=b", "C is empty"},
		{"a.ini", "export A=b # c\nD=e;f", "A=b D=e;f", ""},
		{"a.cnf", "A='b\nc'\nD=", "A=b\nc", ""},
		{"a.ini", "A=b\nA=b", "A=b", ""},
		{"a.properties", `{"a": "b"}`, "a=b", ""},
		{"a.properties", "A='b\nc d'", "A=b\nc d", "read as .env"},
		{"a.csv", "A=name,value", "A=name,value", ""},
		{"a.properties", "a.b=c\nd=\na.b=c", "a.b=c", "line 2: a field is empty"},

		// An escape that tools read differently is named.
		{".env", `A=one\ntwo`, "refused", "as a newline, as sops writes it"},
		{".env", `A=C:\new`, `A=C:\new`, ""},
		{".env", `A=CORP\ann`, `A=CORP\ann`, "as a shell, systemd and Java read it"},
		{".env", `A="\u00e4"`, `A=\u00e4`, "or as an escape"},
		{".env", `A='-----BEGIN K-----\nx'`, `A=-----BEGIN K-----\nx`, "put it in double quotes"},
		{".env", `A=-----BEGIN K-----\nx`, "refused", "sops -d --output-type json"},
		{".env", "A=`x\nB=y`", "refused", "several lines in backticks"},
		{"a.properties", `a=C:\dir`, "a=C:dir", "which Java drops"},
		{"a.csv", "url,password,name,grouping\nu,a&amp;b,n,", "refused", "LastPass"},
		{"a.csv", "url,password,name,grouping\nu,a&b,n,", "n=a&b n.url=u", ""},
		{"a.csv", "Account,Login Name,Password\nn,u," + `a\\b`, "refused", "KeePass"},
		{"a.csv", "Account,Login Name,Password\nn,u,b", "n=b n.username=u", ""},
		{"a.csv", "name,value\nn," + `a\\b&amp;`, `n=a\\b&amp;`, ""},
		{"my.cnf", "[client]\npassword=a#b", "client:password=a", "ends before its #"},

		{"a.properties", "a=-----BEGIN K-----\nQUJD\n-----END K-----", "refused", "only the first line of a key"},
		{".env", "A=" + strings.Repeat("a", dsv.MaxValue+1), "refused", "larger than 1 MiB"},
		{"bag.json", `{"id": "db", "pw": {"encrypted_data": "QUJDQUJDQUJDQUJDQUJDQUJD", "version": 3}}`, "refused", "encrypted by Chef"},
		{"-", `{"Parameters": [{"Name": "/p/A", "Value": "x"}], "NextToken": "t"}`, "refused", "NextToken shows"},
		{"-", `{"Parameters": [{"Name": "/p/A", "Value": "x"}], "NextToken": "t"} {"Parameters": [{"Name": "/p/B", "Value": "y"}]}`, "p:A=x p:B=y", ""},
		{"a.yaml", "url: postgres://app:${DB_PASSWORD}@db\n", "refused", "has a placeholder"},
		{"a.yaml", "url: 'postgres://app:{{ db_password }}@db'\n", "refused", "has a placeholder"},
		{"a.yaml", "password: '{{ db_password }}'\n", "refused", "has a placeholder"},
		{"a.toml", "[db]\npassword = \"${db.password}\"\n", "refused", "has a placeholder"},
		{"a.json", `{"A": "Hello {{ name }}", "B": "xK${a}9z", "C": "${level} ${msg}"}`, "A=Hello {{ name }} B=xK${a}9z C=${level} ${msg}", ""},
		{"a.env", "A=1\nsk_live_abc\n", "refused", "has no ="},
		{"a.env", "# for a shell\nA=1\nexport A\n", "A=1", ""},
		{"a.properties", "password=${DB_PASSWORD}\n", "refused", "has a placeholder"},
		{"a.yaml", "old: !dsv/secret [x, {expires: 2020-01-01T00:00:00Z}]\n", "refused", "has expired"},
		{"a.env", "HOST=db\nURL=postgres://${HOST}/app\n", "refused", "is built from other variables"},
		{"a.env", "A='" + strings.Repeat("$", 500_001) + "'", "refused", "500,000 of the characters"},
		{"a.properties", strings.Repeat("a=b\n", 250_001), "refused", "250,000 entries"},
		{"a.csv", "name,value\n" + strings.Repeat("a,\n", 2*maxFaults), "refused", "after 1000 faults"},
	} {
		if got, said := importFile(c.name, c.text); got != c.want || !strings.Contains(said, c.says) {
			t.Errorf("%s with %.80q gives %q, and says %.300s", c.name, c.text, got, said)
		}
	}
}
