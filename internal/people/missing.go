package people

// Missing returns how many more people must give their shares. It is 0 until the first one has, and after the last.
func (g *Gate) Missing() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.given) == 0 {
		return 0
	}
	list, _ := readShares(g.File) // The next person is told of a fault in the file.
	for _, s := range list {
		if g.given[string(s.Digest)] != nil {
			return max(s.Need-len(g.of(list)), 0)
		}
	}
	return 0
}
