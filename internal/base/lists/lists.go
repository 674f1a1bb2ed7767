// Package lists has functions that package slices lacks: Map, FilterMap, Count, Parallel and Set.
package lists

import "sync"

// Map returns f of each element, nil if there are none.
func Map[T, U any](all []T, f func(T) U) (out []U) {
	for _, x := range all {
		out = append(out, f(x))
	}
	return out
}

// FilterMap is like Map, but keeps only the results for which f also returns true.
func FilterMap[T, U any](all []T, f func(T) (U, bool)) (out []U) {
	for _, x := range all {
		if y, ok := f(x); ok {
			out = append(out, y)
		}
	}
	return out
}

// Count returns how many elements satisfy f.
func Count[T any](all []T, f func(T) bool) (n int) {
	for _, x := range all {
		if f(x) {
			n++
		}
	}
	return n
}

// Parallel calls f for all elements at the same time, and waits for them.
func Parallel[T any](all []T, f func(i int, x T)) {
	var wg sync.WaitGroup
	for i, x := range all {
		wg.Go(func() { f(i, x) })
	}
	wg.Wait()
}

// Set returns a map that has true for each element.
func Set[T comparable](all []T) map[T]bool {
	set := make(map[T]bool, len(all))
	for _, x := range all {
		set[x] = true
	}
	return set
}
