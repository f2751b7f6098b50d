package fsck

import "github.com/weirmq/weir/controller/metadata"

// Twist changes what a cache remembers of every record in objects, as if other bytes lay there.
func (c *Cache) Twist() {
	for _, o := range c.objects { // each by itself
		for i := range o.blocks {
			for k := range o.blocks[i].entries {
				o.blocks[i].entries[k].sum++
			}
		}
	}
}

// CheckState holds a bucket against metadata that lies in no log.
func CheckState(state *metadata.State, bucket Bucket, o Options) *Report {
	c := newChecker(bucket, o)
	c.state = state
	c.list()
	c.checkAll()
	return c.report
}
