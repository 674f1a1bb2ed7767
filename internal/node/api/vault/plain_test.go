package vault_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

func testPlainStaysPlain(t *testing.T, u user) {
	p := apitest.MustPath(t, "form", "PW")
	put := func(value string, o *client.WriteOptions) {
		t.Helper()
		_, err := u.native.Put(t.Context(), p, dsv.SecretOf([]byte(value)), o)
		check(t, err)
	}
	has := func(want string, marked bool) {
		t.Helper()
		found, err := u.native.Get(t.Context(), p, nil)
		if err != nil || string(found.Value.Reveal()) != want || found.JSON != marked {
			t.Errorf("%q, marked %v, %v; want %q, %v", found.Value.Reveal(), found.JSON, err, want, marked)
		}
	}
	u.want(t, `PUT form/data/PW {"data":{"value":"a"}}`, 200, "")
	u.want(t, `PUT form/data/PW {"data":{"value":"b"}}`, 200, "")
	has(`{"value":"b"}`, true)

	for _, c := range []struct {
		old, data, want string
		marked          bool
	}{
		{"old", `{"value":"n\"\u00e9\n"}`, "n\"é\n", false},
		{"old", `{"value":""}`, "", false},
		{"old", `{"value":1.10}`, "1.10", false},
		{"old", `{"value_base64":"/w=="}`, "\xff", false},
		{"\xff", `{"value":"text"}`, "text", false},
		{`{"a":1}`, `{"value":"{\"a\":2}"}`, `{"a":2}`, false},
		{"old", `{"value":"new","b":"c"}`, `{"value":"new","b":"c"}`, true},
	} {
		for _, method := range []string{"PUT", "PATCH"} {
			put(c.old, nil)
			body := u.want(t, method+` form/data/PW {"data":`+c.data+`}`, 200, "")
			has(c.want, c.marked)
			if strings.Contains(body, "was a plain value") != c.marked {
				t.Errorf("%s of %s: %s", method, c.data, body)
			}
		}
	}

	put("old", &client.WriteOptions{TTL: time.Hour, Due: time.Now()})
	writer := u.limited(t, "form", auth.Create|auth.Update)
	writer.want(t, `PUT form/data/PW {"data":{"value":"x"},"options":{"cas":1}}`, 400, "did not match")
	body := writer.want(t, `PUT form/data/PW {"data":{"value":"blind"}}`, 200, "does not expire")
	has("blind", false)
	if !strings.Contains(body, "no due date") {
		t.Error(body)
	}
	u.want(t, "DELETE form/data/PW", 204, "")
	u.want(t, `PUT form/data/PW {"data":{"value":"again"}}`, 200, "")
	has("again", false)
}

const plainMount = ` {"type":"kv","options":{"version":"2","plain_values":"true"}}`

func testPlainValues(t *testing.T, u user) {
	stores := func(key, data, want string) {
		t.Helper()
		u.want(t, "PUT flat/data/prod/"+key+` {"data":`+data+`}`, 200, "")
		found, err := u.native.Get(t.Context(), apitest.MustPath(t, "flat/prod", key), nil)
		if err != nil || string(found.Value.Reveal()) != want || found.JSON != (want == data) {
			t.Errorf("%s is stored as %s, marked %v, %v; want %s", data, found.Value.Reveal(), found.JSON, err, want)
		}
	}
	stores("BEFORE", `{"value":"a"}`, `{"value":"a"}`)
	u.limited(t, "flat", auth.Create|auth.Update).want(t, "POST sys/mounts/flat"+plainMount, 403, "")
	u.want(t, `POST sys/mounts/flat {"type":"kv-v2","options":{"plain_values":"yes"}}`, 400, "true or false")
	u.want(t, "POST sys/mounts/flat"+plainMount, 204, "")
	u.want(t, `POST sys/mounts/flat/tune {"description":"tuned","options":{"version":"2"}}`, 204, "")
	u.want(t, "GET sys/mounts/flat", 200, `"options":{"plain_values":"true","version":"2"}`)

	stores("BEFORE", `{"value":"b"}`, `{"value":"b"}`)
	stores("NEW", `{"value":"a"}`, "a")
	stores("EMPTY", `{"value":""}`, "")
	stores("PORT", `{"value":5432}`, "5432")
	for key, data := range map[string]string{"TWO": `{"value":"a","b":"c"}`, "NESTED": `{"value":{"a":1}}`, "OTHER": `{"value_base64":"YQ=="}`} {
		stores(key, data, data)
	}
	u.want(t, "DELETE flat/metadata/prod/BEFORE", 204, "")
	u.want(t, `PUT flat/metadata/prod/BEFORE {"max_versions":3}`, 204, "")
	stores("BEFORE", `{"value":"c"}`, "c")

	u.want(t, `PUT flat/config {"cas_required":true}`, 204, "")
	u.want(t, `PUT flat/data/prod/CAS {"data":{"value":"a"}}`, 400, "check-and-set parameter required")
	u.want(t, `PUT flat/data/prod/CAS {"data":{"value":"a"},"options":{"cas":1}}`, 400, "did not match")
	u.want(t, `PUT flat/data/prod/CAS {"data":{"value":"a"},"options":{"cas":0}}`, 200, `"version":1`)
	u.want(t, `PUT flat/config {"cas_required":false}`, 204, "")

	u.want(t, `POST sys/mounts/flat/tune {"options":{"plain_values":"false"}}`, 204, "")
	u.want(t, "GET sys/mounts/flat/tune", 200, `"plain_values":"false"`)
	stores("AFTER", `{"value":"a"}`, `{"value":"a"}`)
}
