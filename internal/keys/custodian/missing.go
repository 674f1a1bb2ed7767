package custodian

// SharesNeeded returns how many more custodians must submit their shares. It is 0 before the first share and after the last.
func (g *Gate) SharesNeeded() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.shares) == 0 {
		return 0
	}
	list, _ := readShares(g.File) // An error in the file is reported to the next custodian.
	for _, s := range list {
		if g.shares[string(s.Digest)] != nil {
			return max(s.Threshold-len(g.received(list)), 0)
		}
	}
	return 0
}
