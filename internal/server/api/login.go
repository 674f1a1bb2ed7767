package api

// LoggedIn records that a login has succeeded, so that its connection is not throttled like a stranger's.
func (c *Call) LoggedIn() {
	if conn, ok := connOf(c.R); ok {
		conn.authenticated.Store(true)
	}
}
