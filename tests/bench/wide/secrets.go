package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
)

// secret is an input of the benchmark.
type secret struct {
	below      string // its namespace, relative to a tree
	key, value string
	expires    bool // in a month
}

func (s secret) namespace(tree string) string { return path.Join(tree, s.below) }

func (s secret) path(tree string) string { return s.namespace(tree) + ":" + s.key }

// name is the secret's name in a file.
func (s secret) name() string { return strings.TrimPrefix(s.below+":"+s.key, ":") }

var words = strings.Fields("api auth billing cache db eu mail oauth queue replica search signing smtp storage stripe webhook")

// generate returns secrets with distinct keys and values, those of each namespace together.
// The values have 16 to 1,024 bytes, so that 10,000 make a file of about 2.6 MB.
func generate(seed uint64, secrets, namespaces int) (all []secret) {
	random := rand.New(rand.NewPCG(seed, 0))
	phrase := func(most int, separator string, number int) string {
		var parts []string
		for range 1 + random.IntN(most) {
			parts = append(parts, words[random.IntN(len(words))])
		}
		return fmt.Sprint(strings.Join(parts, separator), "_", number)
	}
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	for n := range namespaces {
		below := ""
		if namespaces > 1 {
			below = phrase(2, "/", n)
		}
		for len(all) < secrets*(n+1)/namespaces {
			value := make([]byte, int(16*math.Pow(64, random.Float64())))
			for i := range value {
				value[i] = alphabet[random.IntN(len(alphabet))]
			}
			all = append(all, secret{below, strings.ToUpper(phrase(4, "_", len(all))), string(value), len(all)%10 == 0})
		}
	}
	return all
}

// chunks splits secrets into parts of one namespace with up to size secrets.
func chunks(secrets []secret, size int) (parts [][]secret) {
	for len(secrets) > 0 {
		end := slices.IndexFunc(secrets, func(s secret) bool { return s.below != secrets[0].below })
		if end < 0 {
			end = len(secrets)
		}
		parts = slices.AppendSeq(parts, slices.Chunk(secrets[:end], size))
		secrets = secrets[end:]
	}
	return parts
}
