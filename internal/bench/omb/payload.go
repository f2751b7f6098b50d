package omb

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Payloads returns the record values of a workload whose file is in dir. A relative payloadFile is looked up in the
// working directory, in dir and in its parent, as OMB's repository is laid out. If there is none, Payloads adds a
// warning and returns random values.
func (w *Workload) Payloads(dir string) ([][]byte, error) {
	if w.PoolSize > 0 {
		return generatePayloads(w.PoolSize, w.MessageSize, w.RandomRatio), nil
	}
	if w.PayloadFile != "" {
		paths := []string{w.PayloadFile}
		if !filepath.IsAbs(w.PayloadFile) {
			paths = append(paths, filepath.Join(dir, w.PayloadFile), filepath.Join(dir, "..", w.PayloadFile))
		}
		for _, path := range paths {
			info, err := os.Stat(path)
			if errors.Is(err, fs.ErrNotExist) {
				continue
			}
			if err == nil && info.Size() != int64(w.MessageSize) {
				return nil, fmt.Errorf("payloadFile %s has %d bytes, but messageSize is %d", path, info.Size(), w.MessageSize)
			}
			payload, err := os.ReadFile(path)
			return [][]byte{payload}, err
		}
		w.Warnings = append(w.Warnings, fmt.Sprintf("payloadFile %q was not found; sending random bytes", w.PayloadFile))
	}
	const poolBytes = 4 << 20 // more than a batch holds, so that compression gains nothing
	return generatePayloads(min(poolBytes/w.MessageSize+1, 1<<16), w.MessageSize, 1), nil
}

func generatePayloads(count, size int, randomRatio float64) [][]byte {
	pool := make([][]byte, count)
	for i := range pool {
		pool[i] = make([]byte, size)
		_, _ = rand.Read(pool[i][:int(float64(size)*randomRatio)]) // never fails
	}
	return pool
}
