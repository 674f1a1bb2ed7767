package migrate

import (
	"context"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// GetAll makes any number of gets in one namespace. It halves a batch whose values are too many or too large together.
func GetAll(ctx context.Context, c *client.Client, ns dsv.Namespace, gets []dsv.Op) ([]dsv.Found, error) {
	if len(gets) == 0 {
		return nil, nil
	}
	half := dsv.MaxBatchOps
	if len(gets) <= dsv.MaxBatchOps {
		got, err := c.Batch(ctx, ns, gets, nil)
		if dsv.KindOf(err) != dsv.KindTooLarge || len(gets) == 1 {
			return got.Found, err
		}
		half = len(gets) / 2
	}
	first, err := GetAll(ctx, c, ns, gets[:half])
	if err != nil {
		return nil, err
	}
	second, err := GetAll(ctx, c, ns, gets[half:])
	return append(first, second...), err
}
