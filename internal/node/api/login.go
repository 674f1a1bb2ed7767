package api

// MarkLoggedIn marks the request as a successful login, so that its connection is not throttled as unauthenticated.
func (c *Call) MarkLoggedIn() {
	if conn, ok := connOf(c.R); ok {
		conn.authenticated.Store(true)
	}
}
