package kafka

import "slices"

// once drops from list what repeats an earlier element, by its key: a request is answered once for each thing it
// names, as Kafka answers it, and not as often as it repeats ten bytes that a megabyte is answered for.
func once[T any, K comparable](list []T, key func(*T) K) []T {
	seen := make(map[K]struct{}, len(list))
	return slices.DeleteFunc(list, func(x T) bool {
		k := key(&x)
		_, known := seen[k]
		seen[k] = struct{}{}
		return known
	})
}

// topicRef is how a request names a topic: by name or by id.
type topicRef struct {
	name string
	id   [16]byte
}

func refOf(name *string, id [16]byte) topicRef {
	if name == nil {
		return topicRef{id: id}
	}
	return topicRef{name: *name}
}

// partitionRef names a partition in a request.
type partitionRef struct {
	topic     string
	partition int32
}

// occurrences counts the elements of list by key. Requests that change something reject a key that occurs twice.
func occurrences[T any, K comparable](list []T, key func(*T) K) map[K]int {
	count := make(map[K]int, len(list))
	for i := range list {
		count[key(&list[i])]++
	}
	return count
}
