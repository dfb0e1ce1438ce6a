// Tests code that waits for permits, in the fake time of testing/synctest (Go 1.25).
//
// With Clock(time.Now), checks follow that time. Wait, Consume and ConsumeAll cannot
// wait inside synctest.Test, because they run on the library's threads. Give the code
// under test a loop over Check instead.
package pacing_test

import (
	"ratelimit"
	"testing"
	"testing/synctest"
	"time"
)

func TestPacing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		clock := ratelimit.Clock(time.Now)
		limiter := ratelimit.MustNew("bucket 1 + 1/minute", clock)
		wait := func(key string) {
			for d := limiter.Check(key); !d.Allowed(); d = limiter.Check(key) {
				time.Sleep(d.RetryAfter())
			}
		}
		start := time.Now()
		wait("api")
		wait("api")
		if waited := time.Since(start); waited != time.Minute {
			t.Fatal(waited)
		}
	})
}
