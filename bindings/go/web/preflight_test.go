package web_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"ratelimit/web"
	"strings"
	"testing"
)

func TestAnHTTP2PreflightIsFreeOnlyWithoutABody(t *testing.T) {
	limit, _ := limited(t, "0/hour", web.Options{})
	server := httptest.NewUnstartedServer(limit.Handler(hello))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	// The client cannot tell the length of this reader, so no header announces it.
	unannounced := io.MultiReader(strings.NewReader("guess"))
	for status, body := range map[int]io.Reader{200: nil, 429: unannounced} {
		request, err := http.NewRequest(http.MethodOptions, server.URL, body)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Origin", "https://example.com")
		request.Header.Set("Access-Control-Request-Method", "POST")
		response, err := server.Client().Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		expect(t, response.ProtoMajor, 2)
		expect(t, response.StatusCode, status)
	}
}
