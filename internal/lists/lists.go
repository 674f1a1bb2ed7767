// Package lists has two functions that package slices lacks: Map and Count.
package lists

// Map returns f of each element, nil if there are none.
func Map[T, U any](all []T, f func(T) U) (out []U) {
	for _, x := range all {
		out = append(out, f(x))
	}
	return out
}

// Count is how many of all satisfy f.
func Count[T any](all []T, f func(T) bool) (n int) {
	for _, x := range all {
		if f(x) {
			n++
		}
	}
	return n
}
