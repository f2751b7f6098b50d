package workload

import (
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

var errTargetFailed = errors.New("the backup's target has failed")

// backupTarget is the store of a run's backups. It is no part of the world's bucket, in which the other oracles know
// every key. One in twenty of its requests fails, before or after it has taken effect.
type backupTarget struct {
	h       host.Host
	rng     *rand.Rand
	objects map[string][]byte
}

func (t *backupTarget) request(sc *host.Scope, effect func() error) error {
	if err := t.h.Sleep(sc, between(t.rng, time.Millisecond, 100*time.Millisecond)); err != nil {
		return err
	}
	switch t.rng.IntN(40) {
	case 0:
		return errTargetFailed
	case 1:
		_ = effect() // its response is lost
		return errTargetFailed
	}
	return effect()
}

func (t *backupTarget) Name() string { return "the backup's target" }

func (t *backupTarget) Put(sc *host.Scope, key string, body objectstore.Body) error {
	content, err := io.ReadAll(objectstore.OpenBody(sc, body))
	if err != nil {
		return err
	}
	return t.request(sc, func() error {
		t.objects[key] = content
		return nil
	})
}

// PutIfAbsent fails, because a backup must work on a store without conditional writes.
func (t *backupTarget) PutIfAbsent(*host.Scope, string, objectstore.Body) error {
	return objectstore.ErrUnconditional
}

func (t *backupTarget) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	return t.request(sc, func() error {
		content, found := t.objects[key]
		if !found {
			return objectstore.ErrNotFound
		}
		at, err := objectstore.Span(off, len(dst), int64(len(content)))
		if err == nil {
			copy(dst, content[at:])
		}
		return err
	})
}

func (t *backupTarget) Head(sc *host.Scope, key string) (info objectstore.Info, _ error) {
	err := t.request(sc, func() error {
		content, found := t.objects[key]
		if !found {
			return objectstore.ErrNotFound
		}
		info = objectstore.Info{Key: key, Size: int64(len(content))}
		return nil
	})
	return info, err
}

func (t *backupTarget) List(sc *host.Scope, q objectstore.Query) (page objectstore.Page, _ error) {
	err := t.request(sc, func() error {
		for _, key := range slices.Sorted(maps.Keys(t.objects)) {
			if strings.HasPrefix(key, q.Prefix) && key > q.After {
				page.Objects = append(page.Objects, objectstore.Info{Key: key, Size: int64(len(t.objects[key]))})
			}
		}
		return nil
	})
	return page, err
}

func (t *backupTarget) Delete(sc *host.Scope, key string) error {
	return t.request(sc, func() error {
		delete(t.objects, key)
		return nil
	})
}
