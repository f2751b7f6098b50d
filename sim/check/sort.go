package check

// keyed is an element's key and where the element stands.
type keyed struct {
	key int64
	at  int
}

// sortBy sorts s by a key, and keeps the order of equals. What a history gives is a few long stretches that are nearly
// in order, of elements that are large: merging their keys takes a fraction of the time of [slices.SortStableFunc].
func sortBy[T any](s []T, key func(*T) int64) {
	keys := make([]keyed, len(s), len(s)+len(s)/2)
	for i := range s {
		keys[i] = keyed{key(&s[i]), i}
	}
	mergeSort(keys, keys[len(s):cap(keys)])
	for i := range keys { // cycle by cycle, so that each element moves once
		if keys[i].at == i {
			continue
		}
		first, to := s[i], i
		for keys[to].at != i {
			from := keys[to].at
			s[to], keys[to].at = s[from], to
			to = from
		}
		s[to], keys[to].at = first, to
	}
}

// mergeSort sorts keys; spare has room for half of them.
func mergeSort(keys, spare []keyed) {
	if len(keys) < 2 {
		return
	}
	right := len(keys) / 2
	mergeSort(keys[:right], spare)
	mergeSort(keys[right:], spare)
	to := right
	for to > 0 && keys[to-1].key > keys[right].key { // what lies before stays
		to--
	}
	for left := append(spare[:0], keys[to:right]...); len(left) > 0; to++ {
		if right < len(keys) && keys[right].key < left[0].key {
			keys[to] = keys[right]
			right++
		} else {
			keys[to], left = left[0], left[1:]
		}
	}
}
