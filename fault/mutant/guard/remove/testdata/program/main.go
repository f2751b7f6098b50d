// The program prints one value for each kind of guard.
package main

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

type device struct{ syncs, releases, overwrites int }

func (d *device) Sync() (int, error) {
	d.syncs++
	return d.syncs, nil
}

func (d *device) Release(n int) { d.releases += n }

func (d *device) PutIfAbsent(*host.Scope, string, objectstore.Body) error {
	return objectstore.ErrExists
}

func (d *device) Put(*host.Scope, string, objectstore.Body) error {
	d.overwrites++
	return nil
}

func (d *device) borrow() { defer d.Release(1) }

func fence() error { return errors.New("fenced") }

func main() {
	d, epoch, holder := &device{}, 1, 2
	_, _ = d.Sync()
	d.borrow()
	_ = d.PutIfAbsent(nil, "key", nil)
	//guard:refuse fence
	err := fence()
	//guard:admit epoch holder
	owns := epoch == 1 &&
		holder == 1
	fmt.Println(d.syncs, d.releases, d.overwrites, err, owns)
}
