package request

import "github.com/dsvault/dsv"

// ClockAhead refuses a request because the log has dates in the future. consequence says what would go wrong.
// An end-to-end client needs equal answers from the holders, so the text has no figure. It is no conflict either,
// since that client would try again.
func ClockAhead(consequence string) error {
	return dsv.E(dsv.KindUnprocessable, dsv.CodeLogClockAhead, "a broker's clock has dated the log in the future, so "+consequence+
		". Correct that clock, then run dsvctl log rebuild --close: see docs/runbooks/clock-skew.md")
}
