package envplan

import (
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/resolve"
)

func TestAStoredValueStaysNowhereInTheTemplate(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       []int
	}{
		{"A", "A=s3cr3tpassw0rd\nURL=pg://u:s3cr3tpassw0rd@h\n", []int{2}},
		{"A", "# psql: s3cr3tpassw0rd\nA=s3cr3tpassw0rd # s3cr3tpassw0rd\n", []int{1, 2}},
		{"A", "A=hunter2\nCMD='mysql -phunter2'\n#A=hunter2\nB=hunter22\n", []int{2, 3}},
		{"A", "A='p@ss/w0rd'\nURL=pg://u:p%40ss%2Fw0rd@h\nBASIC=dTpwQHNzL3cwcmQ=\n", []int{2, 3}},
		{"A", "A='p@s/w0'\nURL=pg://u:p%40s%2Fw0@h\n", []int{2}},
		{"A", "A=s3cr3tpassw0rd\nB=secret(B | default \"s3cr3tpassw0rd\")\n", []int{2}},
		{"A", "A='first l1ne\nsecond l1ne'\n# first l1ne\n# second l1ne\nB=1\n", []int{3}},
		{"URL", "URL=pg://u:s3cr3tpassw0rd@h\nOTHER=s3cr3tpassw0rd\n", []int{2}},
		{"A", `A='{"project": "my-project-1234", "private_key": "s3cr3tpassw0rd"}'` + "\nB=my-project-1234\nC=s3cr3tpassw0rd\n", []int{3}},
		{"DB_PASSWORD", "DB_PASSWORD=swordfish\n# it is swordfish\n", []int{2}},
		{"DB_PASSWORD", "DB_PASSWORD=shop\nDB_USER=shop\nURL=pg://shop:shop@h/shop\n", []int{3}},
		{"REDIS", "REDIS=swordfish\nURL=redis://:swordfish@r\nDB_PASSWORD='swordfish'\nFISH=swordfish\n", []int{2, 3}},
		{"PIN", "PIN=4711\n# 4711\nPORT=47110\n", []int{2}},

		{"A", "A=1\nB=1\n# step 1\n", nil},
		{"A", "A=true\nB=true\n", nil},
		{"A", "A=shop\nURL=pg://shop@h/shop\n", nil},
		{"NODE_ENV", "# not for production\nNODE_ENV=production\n", nil},
		{"HOST", "HOST=127.0.0.1\nURL=http://127.0.0.1/\n", nil},
		{"DB_PASSWORD", "# the password of postgres\nDB_PASSWORD=postgres\nDB_USER=postgres\n", nil},
		{"WHICH", "WHICH=PRIMARY_DATABASE\nPRIMARY_DATABASE=secret(PRIMARY_DATABASE)\n", nil},
	} {
		namespace := func() (dsv.Namespace, error) { return dsv.ParseNamespace("shop") }
		e, err := resolve.Parse("file", []byte(c.text), resolve.Options{Namespace: namespace})
		if err != nil {
			t.Fatalf("%q: %v", c.text, err)
		}
		p := Planner{Note: t.Logf}
		values := map[string]dsv.Secret{}
		if e, err = p.Mark(e, Selection{Names: []string{c.name}}, values); err != nil {
			t.Fatalf("%q: %v", c.text, err)
		}
		plan, err := p.Plan(t.Context(), e, values)
		if err != nil {
			t.Fatalf("%q: %v", c.text, err)
		}
		var got []int
		if err := CheckUnreadable(e, plan.Template, plan.Stores); err != nil {
			got = lists.Map(dsv.AsError(err).Faults, func(f dsv.Fault) int { return f.Line })
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%q is refused for the lines %v, want %v", c.text, got, c.want)
		}
	}
}
