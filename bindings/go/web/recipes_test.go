package web_test

// The recipes of docs/languages/go.md. tests/web/test_recipes.py checks that they are the same here.

import (
	"fmt"
	"log"
	"net/http"
	"path/filepath"
	"ratelimit"
	"ratelimit/web"
	"testing"
)

func createReport(w http.ResponseWriter, r *http.Request) { w.WriteHeader(http.StatusAccepted) }

func TestTheRecipeLimitsTheSiteAndARoute(t *testing.T) {
	clients := ratelimit.DefaultClientOptions()
	clients.TrustedHops = 0 // Behind a proxy, use the setting from "Proxies".
	site, err := web.New(ratelimit.MustNew("100/minute"), web.Options{
		Key:   web.ByIP(clients),
		Names: []string{"site"},
	})
	if err != nil {
		log.Fatal(err)
	}
	reports, err := web.New(ratelimit.MustNew("sliding 5/hour"), web.Options{
		Key:   web.ByIP(clients),
		Names: []string{"reports"},
	})
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/reports", reports.Handler(http.HandlerFunc(createReport)))
	mux.Handle("/", http.FileServer(http.Dir("public")))
	server := serve(t, site.Handler(mux))

	expectStatuses(t, server, "POST", "/reports", nil, 202, 202, 202, 202, 202, 429)
	expectStatuses(t, server, "POST", "/reports", []string{"X-Forwarded-For", "203.0.113.9"}, 429)
	// A minute can end in between.
	for i := 0; i <= 200; i++ {
		if response, _ := ask(t, server, "GET", "/"); response.StatusCode == 429 {
			return
		}
	}
	t.Error("the site has no limit")
}

func askModel(r *http.Request) (reply string, tokens uint64) {
	if r.URL.Path == "/panics" {
		panic(http.ErrAbortHandler)
	}
	return "hello", 512
}

func chat(limit *web.Limit) http.Handler {
	handle := func(w http.ResponseWriter, r *http.Request) {
		reply, tokens := askModel(r)
		if err := limit.Settle(r, tokens); err != nil {
			log.Print(err)
		}
		fmt.Fprint(w, reply)
	}
	return limit.Handler(http.HandlerFunc(handle))
}

func TestTheRecipeSettlesTheTrueCost(t *testing.T) {
	limit, limiter := limited(t, "5000/day", web.Options{Key: ada, Cost: costs(4000)})
	server := serve(t, chat(limit))
	expectStatuses(t, server, "POST", "/", nil, 200, 200, 429)
	expect(t, used(t, limiter), 1024)

	limiter.Clear()
	if _, err := server.Client().Post(server.URL+"/panics", "", nil); err == nil {
		t.Error("the handler has not panicked")
	}
	expect(t, used(t, limiter), 4000)
}

func TestTheRecipeSettlesInTheLocalFallback(t *testing.T) {
	missing := ratelimit.Store("unix://"+filepath.Join(t.TempDir(), "none"), "tokens")
	limiter := ratelimit.MustNew("sliding 5000/day", missing, ratelimit.OnStoreError(ratelimit.LocalOnError),
		ratelimit.OnWarning(func(string) {}))
	defer limiter.Close()
	limit, err := web.New(limiter, web.Options{Key: ada, Cost: costs(4000)})
	expect(t, err, nil)
	expectStatuses(t, serve(t, chat(limit)), "POST", "/", nil, 200, 200, 429)
}
