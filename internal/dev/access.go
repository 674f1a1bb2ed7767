package dev

import (
	"net"
	"regexp"
	"strconv"
	"strings"
)

// Endpoints returns the URLs of the nodes.
func (c *Cluster) Endpoints() []string {
	var out []string
	for _, n := range c.topo.Nodes {
		out = append(out, "https://"+net.JoinHostPort(n.Host, strconv.Itoa(n.Ports.API)))
	}
	return out
}

// Exports returns lines for a shell, after which dsvctl finds the cluster, also if the
// shell has the exports of another one. For a cluster in memory they contain the token
// itself.
func (c *Cluster) Exports() []string {
	var caFile, caPEM, tokenFile, token, adminFile string
	if c.mem != nil {
		caPEM, token = word(string(c.mem.ca.PEM())), string(c.mem.token.Reveal())
	} else {
		caFile, tokenFile, adminFile = word(c.lay.CACert()), word(c.lay.Token()), word(c.lay.AdminToken())
	}
	return []string{
		"export DSV_ADDR=" + strings.Join(c.Endpoints(), ","),
		"export DSV_CA=" + caFile,
		"export DSV_CA_PEM=" + caPEM,
		"export DSV_TOKEN_FILE=" + tokenFile,
		"export DSV_TOKEN=" + token,
		"export DSV_ADMIN_TOKEN_FILE=" + adminFile,
		"export DSV_NAMESPACE=dev",
	}
}

var plainWord = regexp.MustCompile(`^[\w./-]+$`)

// word quotes s for a shell, if it has to.
func word(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
