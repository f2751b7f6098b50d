// Package page renders the report of a reference day as a self-contained HTML page and a standalone SVG chart.
//
// Concurrency: all functions are pure.
package page
