// Package backlog bounds how long background work may stay undone at the end of a simulated run.
//
// A broker with no clients still writes, for example usage records. It may therefore always have some garbage or
// some pending upload, without keeping any of it for long. The bound is on the age of each item.
package backlog
