package v1_test

import (
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/tests/kit/apitest"
)

func TestVerifyStoreOutlastsARequest(t *testing.T) {
	v := apitest.New()
	c := apitest.NewClient(t, v.Token(auth.Observe, ""), apitest.Serve(t, v, nil))
	if report, err := c.VerifyStore(t.Context()); err != nil || !report.Done || len(report.Drift) != 1 {
		t.Errorf("%+v, %v", report, err)
	}
}
