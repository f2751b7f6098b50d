package mutant

// Enabled reports whether the build includes the mutants. The overlay sets it to true.
const Enabled = false

// Active returns the mutant that is enabled in this process. Without the overlay there is none.
func Active() ID { return "" }
