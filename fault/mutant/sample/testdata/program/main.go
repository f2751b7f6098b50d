// The program prints one value for each kind of mutation.
package main

import (
	"fmt"

	"github.com/weirmq/weir/internal/invariant"
)

func main() {
	one, two, text := 1, 1+1, "a"
	invariant.Holds(one < two, 0)
	n := 0
	if one < two &&
		two < one {
		n++
	}
	fmt.Println(n, two+one-one, two <= 2, two > 2, two >= 2, one == 1 || one == 2, text+"b")
}
