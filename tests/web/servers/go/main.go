// The server for net/http.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"ratelimit"
	"ratelimit/web"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

type limit struct {
	Limit, Name, Fields, Key, Skip, Store, Plan string
	Limiter, View, Blocked                      string
	Cost                                        any
	Enabled                                     *bool
	OnMissingKey                                string `json:"on_missing_key"`
	OnStoreError                                string `json:"on_store_error"`
	OnDenied                                    string `json:"on_denied"`
	RefundIf                                    string `json:"refund_if"`
	CountPreflight                              bool   `json:"count_preflight"`
	DryRun                                      bool   `json:"dry_run"`
	RollBack                                    *bool  `json:"roll_back"`
	SaturatedStatus                             int    `json:"saturated_status"`
	MaxIdentities                               uint64 `json:"max_identities"`
	LockoutMS                                   int64  `json:"lockout_ms"`
}

var (
	byUser = web.By(func(r *http.Request) string { return r.Header.Get("x-user") })
	keys   = map[string]web.Key{
		"header":   web.ByHeader("x-key"),
		"host":     web.ByHeader("host"),
		"proxy":    web.ByIP(ratelimit.ClientOptions{TrustedHops: 1, ForwardingField: "x-forwarded-for", IPv6Prefix: 64}),
		"ip":       web.ByIP(ratelimit.DefaultClientOptions()),
		"peer":     web.ByIP(ratelimit.DefaultClientOptions()),
		"function": byUser,
		"list":     web.All(web.ByHeader("x-key"), byUser),
		"throws":   web.By(func(*http.Request) string { panic("broken") }),

		"Authorization":       web.ByHeader("Authorization"),
		"PROXY-AUTHORIZATION": web.ByHeader("PROXY-AUTHORIZATION"),
		"cookie":              web.ByHeader("cookie"),
	}
	refunds = map[string]func(int) bool{
		"success": func(status int) bool { return status < 400 },
		"failure": func(status int) bool { return status >= 500 },
		"always":  func(int) bool { return true },
		"throws":  func(int) bool { panic("broken") },
	}
	styles  = map[string]ratelimit.FieldStyle{"legacy": ratelimit.LegacyFields, "off": ratelimit.NoFields}
	answers = map[string]ratelimit.StoreErrorAnswer{
		"allow": ratelimit.AllowOnError, "deny": ratelimit.DenyOnError, "local": ratelimit.LocalOnError,
	}
	limiters = map[string]*ratelimit.Limiter{}
	clockMS  atomic.Int64
)

func (l limit) limiter() *ratelimit.Limiter {
	name := l.Name
	if l.Limiter != "" {
		if known := limiters[l.Limiter]; known != nil {
			return known
		}
		name = l.Limiter
	}
	var options []ratelimit.Option
	if l.MaxIdentities != 0 {
		options = append(options, ratelimit.MaxIdentities(l.MaxIdentities))
	}
	if l.LockoutMS != 0 {
		options = append(options, ratelimit.Lockout(time.Duration(l.LockoutMS)*time.Millisecond))
	}
	if l.Store != "" {
		options = append(options, ratelimit.Store(l.Store, name), ratelimit.OnStoreError(answers[l.OnStoreError]))
		options = append(options, ratelimit.Deadline(time.Minute))
	} else {
		options = append(options, ratelimit.Clock(func() time.Time { return time.UnixMilli(clockMS.Load()) }))
	}
	limiters[l.Limiter] = ratelimit.MustNew(l.Limit, options...)
	return limiters[l.Limiter]
}

func (l limit) options(limiter *ratelimit.Limiter) web.Options {
	options := web.Options{
		Key:             keys[l.Key],
		Names:           strings.Fields(l.Name),
		Fields:          styles[l.Fields],
		SaturatedStatus: l.SaturatedStatus,
		RefundIf:        refunds[l.RefundIf],
		AllowMissingKey: l.OnMissingKey == "allow",
		DenyMissingKey:  l.OnMissingKey == "deny",
		CountPreflight:  l.CountPreflight,
		DryRun:          l.DryRun,
		NoRollBack:      l.RollBack != nil && !*l.RollBack,
		Disabled:        l.Enabled != nil && !*l.Enabled,
	}
	switch cost := l.Cost.(type) {
	case float64:
		options.Cost = func(*http.Request) uint64 { return uint64(cost) }
	case string:
		options.Cost = func(r *http.Request) uint64 { return must(strconv.ParseUint(r.Header.Get("x-cost"), 10, 64)) }
	}
	if l.Plan != "" {
		options.View = func(r *http.Request) (*ratelimit.Limiter, error) {
			if plan := r.Header.Get("x-plan"); plan != "" {
				return limiter.WithLimits(plan)
			}
			return nil, nil
		}
	}
	if l.View != "" {
		options.View = func(*http.Request) (*ratelimit.Limiter, error) { return limiter.WithLimits(l.View) }
	}
	if l.Skip != "" {
		options.Skip = func(r *http.Request) bool { return r.Header.Get("x-skip") != "" }
	}
	if l.OnDenied != "" {
		options.OnDenied = func(w http.ResponseWriter, _ *http.Request, _ ratelimit.Decision) {
			switch l.OnDenied {
			case "status":
				w.WriteHeader(http.StatusTeapot)
			case "retry":
				w.Header().Set("Retry-After", "120")
			case "cacheable":
				w.Header().Add("Cache-Control", "max-age=5")
			}
			fmt.Fprint(w, "slow down")
		}
	}
	return options
}

// limits are those of a route, outermost first.
type limits []*web.Limit

// call makes the calls that a header lists.
func (l limits) call(r *http.Request, header string) {
	for _, call := range strings.Split(r.Header.Get(header), ",") {
		words := strings.Fields(call)
		if len(words) == 0 {
			continue
		}
		number := func(index int) int64 { return must(strconv.ParseInt(words[index], 10, 64)) }
		switch words[0] {
		case "settle":
			if err := l[number(1)].Settle(r, uint64(number(2))); err != nil {
				panic(err)
			}
		case "refund":
			l[number(1)].Refund(r)
		case "reset":
			l[number(1)].Reset(r)
		case "wait":
			clockMS.Add(number(1))
		case "guard":
			// Go has no exception for a denial, so a handler that does not handle one fails as after any error.
			if words[len(words)-1] != "caught" {
				panic("denied")
			}
		default:
			log.Fatal("unknown call: ", call)
		}
	}
}

func (l limits) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.call(r, "x-calls")
	end := r.Header.Get("x-end")
	switch end {
	case "throw":
		panic("broken")
	case "cors":
		w.Header().Set("Access-Control-Allow-Methods", "POST")
	case "cors-headers":
		w.Header().Set("Access-Control-Allow-Headers", "content-type")
	case "late":
		*r.Context().Value(lateWriterKey{}).(*http.ResponseWriter) = w
		return
	case "disconnect":
		fmt.Println("handler waits")
		<-r.Context().Done()
		l.call(r, "x-later-calls")
	case "timeout":
		<-r.Context().Done()
		w.WriteHeader(http.StatusGatewayTimeout)
		l.call(r, "x-later-calls")
		return
	}
	if status := r.Header.Get("x-status"); status != "" {
		w.WriteHeader(must(strconv.Atoi(status)))
	}
	var remaining []string
	for _, decision := range web.Decisions(r) {
		remaining = append(remaining, fmt.Sprint(decision.Remaining))
	}
	fmt.Fprint(w, "remaining=", strings.Join(remaining, ","))
	if end == "stream" || end == "abort" {
		w.(http.Flusher).Flush()
		if end == "abort" {
			<-r.Context().Done()
		}
		l.call(r, "x-later-calls")
	}
}

func usage(w http.ResponseWriter, r *http.Request) {
	var used []string
	for _, name := range strings.Fields(r.Header.Get("x-limiters")) {
		for _, key := range []string{"ada", "bob"} {
			used = append(used, fmt.Sprint(must(limiters[name].Usage(key))[0].Used))
		}
	}
	fmt.Fprint(w, strings.Join(used, ","))
}

type lateWriterKey struct{}

// writingLate writes the status to the handler's writer after the limits have returned, as Echo does with an error.
func writingLate(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var late http.ResponseWriter
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), lateWriterKey{}, &late)))
		if status := r.Header.Get("x-status"); late != nil && status != "" {
			late.WriteHeader(must(strconv.Atoi(status)))
		}
	}
}

// timing gives a request that asks for it a short deadline, outside the limits, as the timeouts of routers do.
func timing(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("x-end") == "timeout" {
			ctx, cancel := context.WithTimeout(r.Context(), time.Millisecond)
			defer cancel()
			r = r.WithContext(ctx)
		}
		next.ServeHTTP(w, r)
	}
}

// presetting sets the response header that a request asks for, outside the limits.
func presetting(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if name, value, isAsked := strings.Cut(r.Header.Get("x-outer"), ": "); isAsked {
			w.Header().Set(name, value)
		}
		next.ServeHTTP(w, r)
	}
}

// recovering answers a panic with 500, as routers do. net/http alone closes the connection.
func recovering(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if recover() != nil {
				w.WriteHeader(http.StatusInternalServerError)
			}
		}()
		next.ServeHTTP(w, r)
	}
}

// reporting prints the end of a request whose client leaves.
func reporting(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r)
		if end := r.Header.Get("x-end"); end == "disconnect" || end == "abort" {
			fmt.Println("request ended")
		}
	}
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func main() {
	var routes []struct {
		Path   string
		Limits []limit
	}
	if err := json.Unmarshal(must(os.ReadFile(os.Getenv("ROUTES"))), &routes); err != nil {
		log.Fatal(err)
	}
	for _, route := range routes {
		around := make(limits, len(route.Limits))
		var handler http.Handler = around
		for i := len(route.Limits) - 1; i >= 0; i-- {
			limiter := route.Limits[i].limiter()
			if key := route.Limits[i].Blocked; key != "" {
				must(limiter.Block(key, time.Hour))
			}
			around[i] = must(web.New(limiter, route.Limits[i].options(limiter)))
			handler = around[i].Handler(handler)
		}
		http.Handle(route.Path, reporting(recovering(writingLate(timing(presetting(handler))))))
	}
	http.HandleFunc("/usage", usage)
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	fmt.Println("listening on", listener.Addr().(*net.TCPAddr).Port)
	log.Fatal(http.Serve(listener, nil))
}
