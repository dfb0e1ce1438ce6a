// compare.py says what this does.
package main

import (
	"flag"
	"fmt"
	"ratelimit"
	"strconv"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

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

func run(allow func(string) bool, passes int) float64 {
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
	isPeer := flag.Bool("peer", false, "measure x/time/rate")
	flag.Parse()
	passes, err := strconv.Atoi(flag.Arg(0))
	if err != nil {
		panic(err)
	}
	allow := ratelimit.MustNew("1000000000/hour").Allow
	if *isPeer {
		allow = peer()
	}
	run(allow, passes)
	fmt.Println(run(allow, passes))
}
