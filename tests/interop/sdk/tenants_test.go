package sdk

import "testing"

func TestATenantIsListedNarrowedAndErased(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		d := l.start(t)
		values := map[string]string{"A": "v", "B": "v"}
		d.call(request{Op: "batch", NS: "/a@b", Values: values}, answer{})
		d.call(request{Op: "batch", NS: "/other", Values: values}, answer{})
		all := []string{d.ns + "/a@b:A", d.ns + "/a@b:B", d.ns + "/other:A", d.ns + "/other:B"}
		d.call(request{Op: "tree"}, answer{Keys: all})

		d.send(request{Op: "child", NS: "/a@b"})
		child := d.receive()
		if child.Error != "" {
			t.Fatal(child.Detail)
		}
		tenant := l.start(t, "DSV_TOKEN="+child.Value)
		tenant.ns = d.ns
		tenant.call(request{Op: "get", NS: "/a@b", Key: "A"}, answer{Value: "v", Version: 1})
		tenant.call(request{Op: "get", NS: "/other", Key: "A"}, answer{Error: "denied"})

		d.call(request{Op: "erase"}, answer{Error: "conflict"})
		for range 2 {
			d.call(request{Op: "erase", NS: "/a@b"}, answer{})
		}
		d.call(request{Op: "tree"}, answer{Keys: all[2:]})
	})
}
