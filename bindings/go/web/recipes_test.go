package web_test

// The recipes of docs/languages/go.md. tests/web/test_recipes.py checks that they are the same here.

import (
	"log"
	"net/http"
	"ratelimit"
	"ratelimit/web"
	"testing"
)

// login shows the form again after a wrong password, with status 200.
func login(w http.ResponseWriter, r *http.Request) {
	if r.Method == "POST" && r.Header.Get("X-Password") == "right" {
		http.Redirect(w, r, "/login", http.StatusSeeOther)
	}
}

func TestTheRecipeLimitsTheSiteAndFailedLogins(t *testing.T) {
	clients := ratelimit.DefaultClientOptions()
	clients.TrustedHops = 0 // Behind a proxy, use the setting from "Proxies".
	site, err := web.New(ratelimit.MustNew("100/minute"), web.Options{
		Key:   web.ByIP(clients),
		Names: []string{"site"},
	})
	if err != nil {
		log.Fatal(err)
	}
	logins, err := web.New(ratelimit.MustNew("sliding 5/hour"), web.Options{
		Key:      web.ByIP(clients),
		Names:    []string{"login"},
		Skip:     func(r *http.Request) bool { return r.Method == http.MethodGet }, // It only shows the form.
		RefundIf: func(status int) bool { return status == http.StatusSeeOther },   // Only a successful login has it.
	})
	if err != nil {
		log.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/login", logins.Handler(http.HandlerFunc(login)))
	mux.Handle("/", http.FileServer(http.Dir("public")))
	server := serve(t, site.Handler(mux))

	expectStatuses(t, server, "POST", "/login", []string{"X-Password", "right"}, 200, 200, 200, 200, 200, 200)
	expectStatuses(t, server, "POST", "/login", nil, 200, 200, 200, 200, 200, 429)
	expectStatuses(t, server, "POST", "/login", []string{"X-Forwarded-For", "203.0.113.9"}, 429)
	// A minute can end in between.
	for i := 0; i <= 200; i++ {
		if response, _ := ask(t, server, "GET", "/"); response.StatusCode == 429 {
			return
		}
	}
	t.Error("the site has no limit")
}
