package web_test

import (
	"net/http"
	"ratelimit"
	"ratelimit/web"
	"testing"
)

func TestACredentialIsADigestAlsoAsAPart(t *testing.T) {
	limit, limiter := limited(t, "1/hour", web.Options{Key: web.All(web.ByHeader("authorization"), ada)})
	expectStatuses(t, serve(t, limit.Handler(hello)), http.MethodGet, "/", []string{"Authorization", "Bearer abc"}, 200)
	digest := "c355dce96c1612880d11940ffdd9014d386c253e0c3652a6cd06a7226f7bd2b6"
	expect(t, limiter.Parts(digest, "ada").Remaining(), uint32(0))
}

func TestALimitWithoutAKeyInheritsProxiesUnlessThePeerHasChanged(t *testing.T) {
	clients := ratelimit.DefaultClientOptions()
	clients.TrustedHops, clients.IPv6Prefix = 1, 48
	outer, _ := limited(t, "9/hour", web.Options{Key: web.ByIP(clients)})
	for peer, key := range map[string]string{"": "2001:db8:1:2::/64", "192.0.2.1": "192.0.2.1"} {
		peer := peer
		inner, limiter := limited(t, "1/hour", web.Options{OnWarning: func(string) {}})
		server := serve(t, outer.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if peer != "" {
				r.RemoteAddr = peer
			}
			inner.Handler(hello).ServeHTTP(w, r)
		})))
		expectStatuses(t, server, http.MethodGet, "/", []string{"X-Forwarded-For", "2001:db8:1:2::3"}, 200)
		expect(t, limiter.Remaining(key), uint32(0))
	}
}
