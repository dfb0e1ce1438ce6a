package routers

import (
	"net/http"
	"net/http/httptest"
	"ratelimit"
	"ratelimit/web"
	"testing"

	"github.com/labstack/echo/v4"
	"github.com/labstack/echo/v4/middleware"
)

func TestABrowserPaysNothingForItsPreflightsUnderEchosCORS(t *testing.T) {
	for _, isCORSInside := range []bool{false, true} {
		limiter := ratelimit.MustNew("sliding 1/hour")
		limit, err := web.New(limiter, web.Options{})
		if err != nil {
			t.Fatal(err)
		}
		e := echo.New()
		if isCORSInside {
			e.Use(echo.WrapMiddleware(limit.Handler), middleware.CORS())
		} else {
			e.Use(middleware.CORS(), echo.WrapMiddleware(limit.Handler))
		}
		e.Any("/", func(echo.Context) error { return nil })
		send := func(method string) int {
			request, response := httptest.NewRequest(method, "/", nil), httptest.NewRecorder()
			request.Header.Set("Origin", "https://example.com")
			request.Header.Set("Access-Control-Request-Method", "POST")
			e.ServeHTTP(response, request)
			return response.Code
		}
		for _, expected := range []int{200, 429, 429} {
			if preflight, status := send(http.MethodOptions), send(http.MethodPost); preflight != 204 || status != expected {
				t.Errorf("got %d and %d, expected 204 and %d", preflight, status, expected)
			}
		}
		if limiter.Len() != 1 {
			t.Errorf("the limiter has %d keys, expected 1", limiter.Len())
		}
	}
}
