// Package typicalbugs checks that the default seeds of weirtest.SimulateApp find the bugs that applications commonly
// have, and pass those applications once they are fixed. A change to the faults can therefore lose no find unseen.
//
// Each application uses its library's default settings. The flag -bug switches its bug on. The tests need the build tag
// "simulated", and `make verify-typical-bugs` runs them.
package typicalbugs
