package mutant

// Enabled reports whether the build includes the mutants. The overlay sets it to true.
const Enabled = false

// Active returns the mutant that is enabled in this process. Without the overlay there is none.
func Active() ID { return "" }

// Reached returns the mutants whose switches this process has evaluated while none was enabled, sorted.
func Reached() []ID { return nil }
