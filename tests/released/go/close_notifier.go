// A handler inside a limit keeps http.CloseNotifier, which gin's Stream needs. Released lines stay as they are.

package main

import (
	"net/http"
	"net/http/httptest"
	rl "ratelimit"
	"ratelimit/web"
)

func init() {
	limit, err := web.New(rl.MustNew("9/day"), web.Options{RefundIf: func(status int) bool { return status >= 500 }})
	if err != nil {
		panic(err)
	}
	server := httptest.NewServer(limit.Handler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if _, canNotify := w.(http.CloseNotifier); canNotify {
			w.WriteHeader(http.StatusNoContent)
		}
	})))
	defer server.Close()
	response, err := server.Client().Get(server.URL)
	if err != nil {
		panic(err)
	}
	defer response.Body.Close()
	expect([]int{response.StatusCode}, "[204]")
}
