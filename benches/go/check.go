// A check on one of 1,000 keys, beside x/time/rate. It prints each round as benches/page.py reads it.
package main

import (
	"fmt"
	"os"
	"ratelimit"
	"strconv"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const turns, passes = 20, 50

// peer is the usual way to limit by key in Go. It never removes a key.
func peer() func(string) bool {
	var lock sync.Mutex
	limiters := map[string]*rate.Limiter{}
	return func(key string) bool {
		lock.Lock()
		limiter := limiters[key]
		if limiter == nil {
			limiter = rate.NewLimiter(1e6, 1e9)
			limiters[key] = limiter
		}
		lock.Unlock()
		return limiter.Allow()
	}
}

func run(allow func(string) bool) float64 {
	var keys [1000]string
	for i := range keys {
		keys[i] = fmt.Sprint("user:", i)
	}
	calls, start := passes*len(keys), time.Now()
	for i := 0; i < calls; i++ {
		if !allow(keys[i%len(keys)]) {
			panic("refused")
		}
	}
	return time.Since(start).Seconds() / float64(calls)
}

func main() {
	rounds, err := strconv.Atoi(os.Getenv("ROUNDS"))
	if err != nil {
		rounds = 9
	}
	sides := [2]func(string) bool{ratelimit.MustNew("1000000000/hour").Allow, peer()}
	// The first round is not counted.
	for round := 0; round <= rounds; round++ {
		var seconds [2]float64
		for turn := 0; turn < turns; turn++ {
			for _, side := range [2]int{turn % 2, 1 - turn%2} {
				seconds[side] += run(sides[side]) / turns
			}
		}
		if round > 0 {
			fmt.Printf("Go\tx/time/rate\ts\t%g\t%g\n", seconds[0], seconds[1])
		}
	}
}
