package faultfs

import "flag"

// The property tests draw the same cases in every run. -rapid.seed=0 draws new ones.
func init() {
	if err := flag.Set("rapid.seed", "1"); err != nil {
		panic(err)
	}
}
