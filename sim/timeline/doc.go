// Package timeline draws a run as lanes over time, in HTML that needs no server and no network. It is the one renderer
// for the page of a seed, the pages of users' failing tests, and the timelines of the correctness report.
//
// A [Chart] has lanes, and a lane has items. An item names the records that it concerns, so the browser can follow a
// record through all lanes without knowing what any lane means. [Chart.Explain] numbers the items that lead to a
// failure. A [Page] puts those steps, in words, above the chart.
//
// The chart travels as compressed JSON, which the scripts in assets draw as SVG. They set every text as a text node,
// and the rest of the page is escaped here, so no text of a user becomes markup.
//
// Concurrency: one goroutine at a time may use a Chart or a Page.
package timeline
