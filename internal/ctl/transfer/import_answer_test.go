package transfer

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

const keyVaultItem = `{"id": "https://v.vault.azure.net/secrets/A/1f", "value": "x", `

// Each answer has members that its tool prints, and a ~ where the test adds another.
func TestAnAnswerIsTakenOnlyWithKnownMembers(t *testing.T) {
	for _, answer := range []string{
		`[{~"key": "A", "value": "x"}]`,
		`[{~"key": "A", "workspace": "w", "value": "x", "type": "shared", "_id": "1", "secretPath": "/", "tags": [],
			"comment": "", "Etag": "", "skipMultilineEncoding": false, "secretValueHidden": false}]`,
		`{"secrets": [{~"secretKey": "A", "secretValue": "x", "environment": "dev", "secretMetadata": []}], "imports": []}`,
		`{~"ARN": "arn:aws:secretsmanager:r", "Name": "A", "VersionId": "1", "SecretString": "x", "VersionStages": ["C"], "CreatedDate": 1}`,
		`{"Parameter": {~"Name": "A", "Type": "String", "Value": "x", "Version": 1, "LastModifiedDate": 1, "ARN": "a", "DataType": "text"}}`,
		`{~"Parameters": [{"Name": "A", "Value": "x"}], "InvalidParameters": []}`,
		`{"name": "projects/1/secrets/A/versions/2", "payload": {~"data": "eA=="}}`,
		keyVaultItem + `~"attributes": {"expires": null}, "contentType": null, "kid": null, "managed": null, "name": "A", "tags": {}}`,
		`[{~"name": "A", "slotSetting": false, "value": "x"}]`,
		`{"A": {~"computed": "x", "computedValueType": {"type": "string"}, "computedVisibility": "masked", "note": ""}}`,
		`{"request_id": "1", "lease_id": "", "lease_duration": 0, "renewable": false, "warnings": null, "mount_type": "kv",
			"data": {~"data": {"A": "x"}, "metadata": {"version": 1, "destroyed": false}}}`,
		`{~"lease_duration": 0, "renewable": false, "data": {"A": "x"}, "auth": null, "wrap_info": null}`,
	} {
		for _, format := range []string{"json", "yaml"} {
			if got, said := importAs(format, "-", strings.Replace(answer, "~", "", 1)); got != "A=x" {
				t.Errorf("%s gives %s: %s", answer, got, said)
			}
			other := strings.Replace(answer, "~", `"flags": 0, `, 1)
			got, said := importAs(format, "-", other)
			if got != "refused" || !strings.Contains(said, "--format "+format+":loose") || strings.Contains(said, "flags") != (format == "json") {
				t.Errorf("%s as %s gives %s: %s", other, format, got, said)
			}
			if got, said := importAs(format+":loose", "-", other); got != "A=x" || !strings.Contains(said, "is ignored") {
				t.Errorf("%s as %s:loose gives %s: %s", other, format, got, said)
			}
		}
	}
}

func TestAnswersWithoutTheSharedValue(t *testing.T) {
	for _, c := range []struct{ text, want, says string }{
		{`[{"key": "A", "value": "x", "type": "encrypted"}]`, "refused", "the type of an item is unknown"},
		{`[{"Name": "A", "Value": "/a", "Type": "PARAMETER_STORE"}]`, "refused", "the type of an item is unknown"},
		{`[{"key": "A", "value": "x"}, {"key": "B", "value": "y", "environment_scope": "test"}]`, "refused", "environment_scope"},
		{`[{"key": "A", "value": "x", "type": "personal"}]`, "refused", "--secret-overriding=false"},
		{keyVaultItem + `"tags": {"file-encoding": "base64"}}`, "A=x", "az keyvault secret download"},
		{keyVaultItem + `"attributes": {"expires": "soon"}}`, "refused", "has an expiry that"},
		{`{"SecretList": [{"ARN": "arn:aws:secretsmanager:r", "Name": "a", "Tags": []}]}`, "refused", "has no value in this output"},
		{`{"SecretValues": [], "Errors": []}`, "refused", "has no secret to import"},
		{`{"Errors": [{"SecretId": "a"}]}`, "refused", "Errors shows"},
		{`{"Parameters": [], "InvalidParameters": ["a"]}`, "refused", "InvalidParameters shows"},
		{`{"Parameters": []} {"Parameters": [{"Name": "A", "Value": "x"}]}`, "A=x", "an answer has no secrets"},
		{`{"Errors": "x"}`, "Errors=x", ""},
	} {
		if got, said := importFile("-", c.text); got != c.want || !strings.Contains(said, c.says) {
			t.Errorf("%s gives %s: %s", c.text, got, said)
		}
	}
}

func TestAzuresExpiryBecomesADueDate(t *testing.T) {
	for _, expiry := range []string{`"expires": "2030-01-01T01:00:00+01:00"`, `"exp": 1893456000`} {
		in := Importer{Namespace: "a", Note: t.Logf}
		err := in.ReadFile("-", []byte(keyVaultItem+`"attributes": {`+expiry+`}}`))
		if got := in.attrs["A"]; err != nil || !got.Due.Time.Equal(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)) || !got.Expires.IsZero() {
			t.Errorf("%s gives %+v, %v", expiry, got, err)
		}
	}
}

func TestAReferenceIntoAnotherVaultIsRefused(t *testing.T) {
	text, err := os.ReadFile("testdata/pointers.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases struct{ Pointers, Values []string }
	if err := json.Unmarshal(text, &cases); err != nil || len(cases.Pointers) == 0 {
		t.Fatalf("%v, %v", cases, err)
	}
	for _, value := range slices.Concat(cases.Pointers, cases.Values) {
		for format, file := range map[string]string{"json": `{"PW": %q}`, "yaml": "PW: %q", "env": "PW='%s'", "env:docker": "PW=%s"} {
			got, said := importAs(format, "-", fmt.Sprintf(file, value))
			isRefused := got == "refused" && strings.Contains(said, "is only a reference")
			if isPointer := slices.Contains(cases.Pointers, value); isRefused != isPointer || !isPointer && got != "PW="+value {
				t.Errorf("%s in %s gives %s: %s", value, format, got, said)
			}
		}
	}
}

func TestAReferenceInAFieldIsRefused(t *testing.T) {
	got, said := importAs("env", "-", `DB='{"user":"shop","password":"op://prod/db/password"}'`)
	if got != "refused" || !strings.Contains(said, "has a field that is only a reference") {
		t.Error(said)
	}
}
