package mutant

// Enabled reports whether the build includes the mutants. The overlay sets it to true.
const Enabled = false

// On tells whether the planted bug id is on: never, in a build without the overlay.
func On(id ID) bool { return Active() == id }

// MapOrder returns list as it is.
func MapOrder[T any](list []T) []T { return list }

// Active returns the mutant that is enabled in this process. Without the overlay there is none.
func Active() ID { return "" }
