// Package health decides what is wrong with a node, and whether it should receive clients or be restarted. It does no
// I/O: a node gathers Facts, and Evaluate turns them into a Report.
//
// Reports are served without authentication. They hold fixed text and counts, never names, addresses or error text.
package health
