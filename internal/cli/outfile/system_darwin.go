package outfile

// mounted: single files are never mounts here.
func mounted(string) bool { return false }
