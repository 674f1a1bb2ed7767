package outfile

// mounted returns false, since single files are never mount points here.
func mounted(string) bool { return false }
