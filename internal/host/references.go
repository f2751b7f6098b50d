package host

// References is a File that knows what else refers to its content. Both methods report false if they cannot tell. A
// wrapper forwards them with [IsUnlinked] and [IsLastReference].
type References interface {
	// Unlinked reports whether the file has no name any more.
	Unlinked() bool
	// LastReference reports whether the file is unlinked and no other handle of it is open, in any process. An Open that
	// began before the last name was removed may still succeed afterwards; its File is Unlinked from the start.
	LastReference() bool
}

// IsUnlinked reports whether f is known to have no name.
func IsUnlinked(f File) bool {
	r, ok := f.(References)
	return ok && r.Unlinked()
}

// IsLastReference reports whether f is known to be the only way to its content.
func IsLastReference(f File) bool {
	r, ok := f.(References)
	return ok && r.LastReference()
}
