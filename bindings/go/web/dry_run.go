package web

import (
	"fmt"
	"log"
	"net/http"
	"sync"
	"time"
)

const (
	logInterval    = time.Second
	maxRouteLength = 200
)

// dryRunLog limits the lines of one dry run to one a second.
type dryRunLog struct {
	mutex   sync.Mutex
	last    time.Time
	omitted uint64
}

// logDryRun logs a would-be denial by the policy with this index. It leaves out the key, which can be a secret.
func (l *Limit) logDryRun(r *http.Request, policy int, reason string) {
	l.dryRunLog.mutex.Lock()
	defer l.dryRunLog.mutex.Unlock()
	if time.Since(l.dryRunLog.last) < logInterval {
		l.dryRunLog.omitted++
		return
	}
	more := ""
	if l.dryRunLog.omitted > 0 {
		more = fmt.Sprintf("; %d more since the last line", l.dryRunLog.omitted)
	}
	l.dryRunLog.last, l.dryRunLog.omitted = time.Now(), 0
	log.Printf("ratelimit: dry_run: a request would have been refused: %s; limit %q, %s %.*s%s",
		reason, l.name(policy), r.Method, maxRouteLength, r.URL.EscapedPath(), more)
}

// passDryRun warns that a request cannot be checked, and returns true: a dry run changes no response.
func (l *Limit) passDryRun(cause any) bool {
	l.warn(fmt.Sprintf("dry_run_failed: the dry run %q has not checked a request: %v", l.name(0), cause))
	return true
}

// name returns the name of a policy for a log.
func (l *Limit) name(policy int) string {
	if policy < len(l.options.Names) {
		return l.options.Names[policy]
	}
	return "default"
}

// warnOfSharedCounter warns if two charges take from one counter, and only one of them is a dry run.
func warnOfSharedCounter(one, other *charge) {
	dry := one.limit
	if other.limit.options.DryRun {
		dry = other.limit
	}
	if one.limit.options.DryRun != other.limit.options.DryRun && one.key.SharesCounter(other.key) {
		dry.warn(fmt.Sprintf("shared_counters: the dry run %q spends the permits of a limit that is enforced, because "+
			"they share a counter; give the dry run its own limiter, with its own name in a store", dry.name(0)))
	}
}
