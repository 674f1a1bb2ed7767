package v1_test

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

func TestVerifyStoreOutlastsARequest(t *testing.T) {
	n := apitest.Serve(t, nil)
	n.Intercept(func(c *api.Call, _ func(*api.Call) error) error {
		report := dsv.StoreReport{Reload: 7}
		if c.R.URL.Query().Get("reload") == "7" {
			report.Done = true
			report.Drift = []dsv.Drift{{Kind: dsv.DriftExtra, Type: auth.TokenType, ID: "0123456789abcdef"}}
		}
		return apitest.Answer(c, report)
	})
	c := apitest.NewClient(t, n.Token(auth.Observe, ""), n)
	if report, err := c.VerifyStore(t.Context()); err != nil || !report.Done || len(report.Drift) != 1 {
		t.Errorf("%+v, %v", report, err)
	}
}
