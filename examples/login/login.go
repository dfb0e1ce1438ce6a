// Limits failed logins in net/http: in 10 minutes, 20 for each IP address, and 5 for each account at that address.
// docs/guides/login.md explains the design, and how to check it.
//
// Copy this file into your package, and mount the handler that newLogin returns.
package main

import (
	"fmt"
	"net/http"
	"ratelimit"
	"strings"
	"unicode/utf8"
)

// isValid stands in for your password check.
func isValid(name, password string) bool {
	return password == "correct horse"
}

// newLogin takes your store's URL, and client options that have the setting from docs/guides/proxies.md.
//
// Behind an undeclared proxy, 20 failures lock all clients out. Unlike the middleware, this handler logs no warning
// about it. To detect it, check whether the second result of Client is true.
func newLogin(clients ratelimit.ClientOptions, store string) http.HandlerFunc {
	open := func(name, policy string) *ratelimit.Limiter {
		return ratelimit.MustNew(policy, ratelimit.Store(store, name))
	}
	perAddress := open("login-address", "sliding 20/10m")
	perAccount := open("login-account", "sliding 5/10m")

	return func(w http.ResponseWriter, r *http.Request) {
		name := r.PostFormValue("username")
		if utf8.RuneCountInString(name) > 256 {
			http.Error(w, "invalid name", http.StatusBadRequest)
			return
		}
		// Normalize at least as much as your user lookup does.
		account := strings.ToLower(strings.TrimSpace(name))
		// Do not use r.RemoteAddr as the key: it includes the port, so each connection would get a fresh limit.
		forwarded := r.Header.Values(clients.ForwardingField)
		address, _, err := clients.Client(r.RemoteAddr, forwarded)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		byAddress := perAddress.Key(address)
		byAccount := perAccount.Parts(address, account)
		attempt, err := ratelimit.CheckAll(byAddress.Request(1), byAccount.Request(1))
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		if !attempt.Allowed() {
			seconds := (attempt.Refusal.RetryAfterMS + 999) / 1000
			w.Header().Set("Retry-After", fmt.Sprint(seconds))
			http.Error(w, "too many failed logins", http.StatusTooManyRequests)
			return
		}
		if !isValid(name, r.PostFormValue("password")) {
			http.Error(w, "wrong name or password", http.StatusUnauthorized)
			return
		}
		// Refund each part once, and never in a defer, which would refund wrong passwords too.
		byAddress.Refund(attempt.Decisions[0])
		byAccount.Refund(attempt.Decisions[1])
		fmt.Fprint(w, "welcome")
	}
}
