package output

import "testing"

func TestASplitTableKeepsARemarkWhole(t *testing.T) {
	const text = "N\tSTATE\tVALID TO\tAUTHOR\n1\tcurrent\t-\ttoken:0123\n\t\t2026-01-02\timported\n"
	const want = "N\tSTATE\tVALID TO\n1\tcurrent\t-\n\nN\tAUTHOR\n1\ttoken:0123\n\timported 2026-01-02\n"
	if got := fit(text, 24); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
