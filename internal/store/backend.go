package store

// Backend is a Store that also reports on the health of its storage.
type Backend interface {
	Store

	// Intact reports whether the store certainly has all its rows, because it is new or was closed cleanly. Otherwise
	// rows may be missing, and Intact stays false over any number of restarts until MarkChecked is called.
	Whole() bool
	// MarkChecked notes that the caller has looked for all its rows and knows which are missing.
	Checked()
	// LocationID identifies where the data are. A copy of the store has a different one than the original.
	Home() string
	// Stalled reports whether a write has been waiting for the storage for seconds.
	Hangs() bool
	// Gone reports whether the data of the open store were deleted, moved or replaced.
	Gone() bool
}
