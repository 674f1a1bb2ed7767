// Package datastore keeps typed items and their indexes in a store, and answers queries over them. A [Type] describes
// one type of item; the store itself knows none.
//
// # Rows
//
//	'd' type ':' id                          an item
//	"i:" type ':' field ':' value ':' id     an index row, which is empty
//
// In a value, '%' and ':' are percent-encoded. A time is 16 hexadecimal digits that sort as the times do. The id
// comes last, so it may have any bytes.
//
// An item and its index rows change in one transaction. Index rows follow from the items alone, so they need not be
// copied with them: [Type.RepairIndex] makes them for items that were written in another way.
package datastore
