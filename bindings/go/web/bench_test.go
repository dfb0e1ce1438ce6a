package web_test

import (
	"net/http/httptest"
	"ratelimit"
	"ratelimit/web"
	"testing"
)

func BenchmarkRequest(b *testing.B) {
	limit, err := web.New(ratelimit.MustNew("4000000000/day"), web.Options{})
	if err != nil {
		b.Fatal(err)
	}
	handler, request := limit.Handler(hello), httptest.NewRequest("GET", "/", nil)
	b.ReportAllocs()
	for i := 0; i < b.N; i++ {
		handler.ServeHTTP(httptest.NewRecorder(), request)
	}
}
