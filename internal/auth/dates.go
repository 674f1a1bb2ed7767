package auth

// LatestDate returns the latest log time at which an active token was created or somebody was logged out, in
// microseconds. These are the dates of settings that decide who gets in. It looks at all of them.
func (s *TokenSet) LatestDate() (latest int64) {
	for _, bucket := range s.grants {
		for _, g := range bucket {
			latest = max(latest, g.CreatedMicros)
		}
	}
	for _, logout := range All[*Logout](s, LogoutType) {
		latest = max(latest, logout.AtMicros)
	}
	return latest
}
