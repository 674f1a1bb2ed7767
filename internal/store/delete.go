package store

// DeleteEach implements Txn.DeletePrefix with Scan and Delete, so that watchers learn of each key.
func DeleteEach(tx Txn, prefix []byte) (deleted int, err error) {
	err = Scan(tx, prefix, func(row Row) error {
		n, err := tx.Delete(row.Key)
		if err == nil {
			deleted += n
		}
		return err
	})
	return deleted, err
}
