package s3store

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

func TestKeysThatCannotBeRenewedAreUsedUntilTheyRunOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issued := make(chan string, 1) // STS hangs while this is empty
		cache := &credentialCache{source: func(ctx context.Context) (credentials.Value, error) {
			select {
			case id := <-issued:
				return credentials.Value{AccessKeyID: id, Expiration: time.Now().Add(time.Hour)}, nil
			case <-ctx.Done():
				return credentials.Value{}, errors.New("STS timed out")
			}
		}}
		keys := credentials.New(cache)
		get := func() string {
			start := time.Now()
			v, err := keys.GetWithContext(nil)
			require.NoError(t, err)
			require.Zero(t, time.Since(start), "virtual time that the request waited")
			synctest.Wait()
			return v.AccessKeyID
		}
		_, err := keys.GetWithContext(nil)
		require.ErrorIs(t, err, errCredentialsPending)
		issued <- "first"
		for range 60 {
			require.Equal(t, "first", get())
			require.Empty(t, cache.diagnose(false))
			time.Sleep(time.Minute)
		}
		require.Contains(t, cache.diagnose(false), "STS timed out")
		for _, next := range []string{"after an outage", "before expiry"} {
			issued <- next
			get() // starts the refresh
			require.Equal(t, next, get())
			require.Empty(t, cache.diagnose(true))
			time.Sleep(31 * time.Minute)
		}
	})
}
