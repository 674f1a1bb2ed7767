package auth

// LatestChangeMicros returns the latest log time at which an active token was created or a logout was made. Those are
// the settings whose times decide who is authenticated. It scans all of them.
func (s *TokenSet) LatestChangeMicros() (latest int64) {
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
