package store

// PageRows is how many rows Scan reads at a time.
const PageRows = 256

// Scan calls visit with every row under prefix in key order, and stops at the first error.
func Scan(tx Txn, prefix []byte, visit func(Row) error) error {
	page := Page{Limit: PageRows, Bytes: 1 << 20}
	return Walk(tx, prefix, page, func(row Row) (bool, error) { return true, visit(row) })
}

// Walk calls visit with the rows under prefix in key order, until visit returns false or an error.
// It reads the rows in pages like the given one, which also says where to begin.
func Walk(tx Txn, prefix []byte, page Page, visit func(Row) (bool, error)) error {
	for {
		rows, more, err := tx.Scan(prefix, page)
		if err != nil {
			return err
		}
		for _, row := range rows {
			wanted, err := visit(row)
			if err != nil || !wanted {
				return err
			}
		}
		if !more || len(rows) == 0 {
			return nil
		}
		page.After = rows[len(rows)-1].Key
		page.From = nil
	}
}
