package dotenv

import "testing"

func TestVersionsAndTimesInReferences(t *testing.T) {
	for when, want := range map[string]Ref{"010": {Version: 10}, "-01": {Back: 1}, "+1": {}, "--1": {}, "00": {}, "yesterday": {}, "2026-01-31T00:00": {}} {
		var r Ref
		err := r.setWhen(when)
		if refused := want.Version+want.Back == 0; r.Version != want.Version || r.Back != want.Back || refused != (err != nil) {
			t.Errorf("@%s gives %+v, %v", when, r, err)
		}
	}
	var r Ref
	if err := r.setWhen("2026-01-05T10:00:00+0100"); err != nil || r.At.Unix() != 1767603600 {
		t.Errorf("got %v, %v", r.At, err)
	}
}
