package backup

import (
	"context"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/dsvault/dsv/internal/base/awscreds"
)

// provider gives the client of S3 the credentials of package awscreds. Without any, it sends no request.
type provider struct{ source awscreds.Source }

func (p *provider) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	ctx := context.Background()
	if cc != nil && cc.Context != nil {
		ctx = cc.Context
	}
	c, err := p.source.Get(ctx)
	return credentials.Value{
		AccessKeyID:     c.AccessKeyID,
		SecretAccessKey: c.SecretAccessKey,
		SessionToken:    c.SessionToken,
		SignerType:      credentials.SignatureV4,
	}, err
}

func (p *provider) Retrieve() (credentials.Value, error) { return p.RetrieveWithCredContext(nil) }

// IsExpired is always true, because the source knows when to renew.
func (p *provider) IsExpired() bool { return true }
