package datastore

import (
	"cmp"
	"math"
)

// Field is an indexed property of the items of one type.
type Field[T any] struct {
	name   string
	shape  shape
	values func(T) []string
}

// shape says which conditions a field takes.
type shape uint8

const (
	textShape shape = iota
	setShape
	timeShape
)

// Text returns a field with one string for each item.
func Text[T any](name string, value func(T) string) Field[T] {
	return Field[T]{name, textShape, func(item T) []string { return []string{value(item)} }}
}

// Set returns a field with any number of strings for each item.
func Set[T any](name string, values func(T) []string) Field[T] {
	return Field[T]{name, setShape, values}
}

// Time returns a field with one time for each item, in microseconds of Unix time. The time 0 stands for [Never].
func Time[T any](name string, micros func(T) int64) Field[T] {
	return Field[T]{name, timeShape, func(item T) []string {
		return []string{timeValue(cmp.Or(micros(item), Never))}
	}}
}

// Never is later than every other time.
const Never int64 = math.MaxInt64
