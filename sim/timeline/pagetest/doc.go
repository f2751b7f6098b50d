// Package pagetest reads the pages of package timeline for the tests of whatever writes them. It decodes a page's chart
// as the browser does, so those tests need no browser. Only tests may import it.
//
// Concurrency: the functions only read their arguments and a file.
package pagetest
