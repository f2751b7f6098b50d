// Package commandsite names the call sites of metadata proposals. Each command of the schema is a site, and so is each
// kind of entity that AlterEntities changes, because those have different callers. It injects nothing itself; package
// callsite does that.
//
// Concurrency: everything may be called from anywhere.
package commandsite
