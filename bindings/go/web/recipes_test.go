package web_test

// The recipes of docs/languages/go.md. tests/web/test_recipes.py checks that they are the same here.

import (
	"log"
	"net/http"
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
