package datastore

import (
	"math"
	"slices"

	"github.com/dsvault/dsv/internal/store"
)

// Query asks for one page of the items that pass all conditions, in the order of their ids.
type Query struct {
	Where []Condition
	After string // The page has only greater ids, unless After is empty.
	Limit int    // The page has at most this many items, unless Limit is 0.
	Count bool   // Result.Total is wanted.
	// Unindexed makes the query read the items alone. Set it while index rows may be missing.
	Unindexed bool
}

// Result is the answer to a Query.
type Result[T any] struct {
	Items []T
	More  bool // Another page follows, after the id of the last item.
	Total int  // How many items match on all pages together. It is 0 without Query.Count.
}

const (
	// indexPage is how many index rows are read at a time. They are small, and a read may be a round trip.
	indexPage = 4096
	// fewRows is the number of items up to which reading and testing them is cheaper than reading further index rows.
	fewRows = 64
	// denseShare decides when a page is filled from the items alone: if at least one item in denseShare matches.
	denseShare = 16

	unlimited = math.MaxInt
)

// Find answers a query. The error for a faulty condition is of dsv.KindInvalid.
//
// If one condition selects few items, Find reads only those. If many items match, it reads items until the page is
// full. Otherwise, and to count, it intersects the index rows of the conditions.
func (t *Type[T]) Find(tx store.Txn, q Query) (Result[T], error) {
	clauses, err := t.compile(q.Where)
	if err != nil {
		return Result[T]{}, err
	}
	s := search[T]{t: t, tx: tx, q: q, clauses: clauses}
	if err := s.run(); err != nil {
		return Result[T]{}, err
	}
	return s.result, nil
}

// search is one run of a query.
type search[T any] struct {
	t       *Type[T]
	tx      store.Txn
	q       Query
	clauses []clause
	result  Result[T]
}

func (s *search[T]) run() error {
	if len(s.clauses) == 0 && s.q.Count {
		total, err := s.tx.Count(s.t.Prefix())
		if err != nil {
			return err
		}
		s.setTotal(total)
	}
	if len(s.clauses) == 0 || s.q.Unindexed {
		_, err := s.scanItems(unlimited)
		return err
	}
	for _, c := range s.clauses {
		ids, complete, err := s.readIDs(c, fewRows)
		if err != nil {
			return err
		}
		if complete {
			return s.readItems(ids)
		}
	}
	if !s.q.Count && s.q.Limit > 0 {
		complete, err := s.scanItems(denseShare * s.q.Limit)
		if complete || err != nil {
			return err
		}
		s.result = Result[T]{}
	}
	ids, err := s.intersect()
	if err != nil {
		return err
	}
	s.setTotal(len(ids))
	return s.readItems(ids)
}

// setTotal records the total if the query wants it, so that the rest of the search only fills the page.
func (s *search[T]) setTotal(total int) {
	if s.q.Count {
		s.result.Total = total
		s.q.Count = false
	}
}

func (s *search[T]) onEarlierPage(id string) bool { return s.q.After != "" && id <= s.q.After }

// done reports whether no further item can change the result.
func (s *search[T]) done() bool { return s.result.More && !s.q.Count }

// offer adds an item to the result if it matches. Items must be offered in the order of their ids.
func (s *search[T]) offer(item T) {
	if !s.t.matches(item, s.clauses) {
		return
	}
	if s.q.Count {
		s.result.Total++
	}
	switch {
	case s.onEarlierPage(s.t.ID(item)):
	case s.q.Limit > 0 && len(s.result.Items) == s.q.Limit:
		s.result.More = true
	default:
		s.result.Items = append(s.result.Items, item)
	}
}

// scanItems offers up to budget items, and reports whether that has completed the result.
func (s *search[T]) scanItems(budget int) (complete bool, err error) {
	page := store.Page{Limit: store.PageRows, Bytes: 1 << 20}
	if s.q.After != "" && !s.q.Count {
		page.After = s.t.Key(s.q.After)
	}
	err = store.Walk(s.tx, s.t.Prefix(), page, func(row store.Row) (bool, error) {
		item, err := s.t.Decode(row.Value)
		if err != nil {
			return false, err
		}
		s.offer(item)
		budget--
		return !s.done() && budget > 0, nil
	})
	return s.done() || budget > 0, err
}

// readItems offers the items with the given sorted ids.
func (s *search[T]) readItems(ids []string) error {
	for _, id := range ids {
		if s.done() {
			break
		}
		if s.onEarlierPage(id) && !s.q.Count {
			continue
		}
		item, found, err := s.t.Lookup(s.tx, id)
		if err != nil {
			return err
		}
		if found {
			s.offer(item)
		}
	}
	return nil
}

// readIDs returns the sorted ids for which a clause holds. It gives up when it has read budget index rows.
func (s *search[T]) readIDs(c clause, budget int) (ids []string, complete bool, err error) {
	for _, span := range c {
		page := store.Page{Limit: min(budget, indexPage)}
		if span.from != "" {
			page.From = []byte(span.from)
		}
		err := store.Walk(s.tx, []byte(span.prefix), page, func(row store.Row) (bool, error) {
			if span.endsBefore(string(row.Key)) {
				return false, nil
			}
			ids = append(ids, s.t.idOfIndexKey(row.Key))
			return len(ids) < budget, nil
		})
		if err != nil || len(ids) == budget {
			return nil, false, err
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), true, nil
}

// intersect returns the sorted ids for which all clauses hold.
func (s *search[T]) intersect() ([]string, error) {
	var common []string
	for i, c := range s.clauses {
		ids, _, err := s.readIDs(c, unlimited)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			ids = slices.DeleteFunc(common, func(id string) bool { return !contains(ids, id) })
		}
		common = ids
		if len(common) == 0 {
			break
		}
	}
	return common, nil
}
