// Package routers tests the middleware under real Echo, gin and chi. It is in testdata so that the module does not
// depend on them. test_go.py runs it with Debian's packages.
package routers

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"ratelimit"
	"ratelimit/web"
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	"github.com/labstack/echo/v4"
)

const permits = 3

// router builds an application whose POST /login writes nothing for a right password, and fails with 401 otherwise.
type router func(limit *web.Limit, isRight func(*http.Request) bool) http.Handler

var routers = map[string]router{
	"Echo":                 onEcho(),
	"Echo under a timeout": onEcho(timeout),
	"gin":                  onGin,
	"chi":                  onChi,
}

func init() { gin.SetMode(gin.TestMode) }

func onEcho(outer ...echo.MiddlewareFunc) router {
	return func(limit *web.Limit, isRight func(*http.Request) bool) http.Handler {
		e := echo.New()
		e.Use(outer...)
		e.POST("/login", func(c echo.Context) error {
			if isRight(c.Request()) {
				return nil
			}
			return echo.NewHTTPError(http.StatusUnauthorized)
		}, echo.WrapMiddleware(limit.Handler))
		return e
	}
}

// timeout cancels the request's context before Echo writes the handler's error.
func timeout(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		ctx, cancel := context.WithTimeout(c.Request().Context(), time.Hour)
		defer cancel()
		c.SetRequest(c.Request().WithContext(ctx))
		return next(c)
	}
}

func onGin(limit *web.Limit, isRight func(*http.Request) bool) http.Handler {
	engine := gin.New()
	engine.POST("/login", func(c *gin.Context) {
		if !isRight(c.Request) {
			// Gin writes it after all its handlers have returned.
			c.Status(http.StatusUnauthorized)
		}
	})
	return limit.Handler(engine)
}

func onChi(limit *web.Limit, isRight func(*http.Request) bool) http.Handler {
	mux := chi.NewRouter()
	mux.With(limit.Handler).Post("/login", func(w http.ResponseWriter, r *http.Request) {
		if !isRight(r) {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	return mux
}

func newLimit(t *testing.T, limiter *ratelimit.Limiter) *web.Limit {
	t.Helper()
	limit, err := web.New(limiter, web.Options{
		Key:      web.By(func(*http.Request) string { return "ada" }),
		RefundIf: func(status int) bool { return status == http.StatusOK },
	})
	if err != nil {
		t.Fatal(err)
	}
	return limit
}

func serve(t *testing.T, handler http.Handler) *httptest.Server {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server
}

func hasRightPassword(r *http.Request) bool { return r.URL.Query().Get("password") == "right" }

// post returns the status and the body of the response.
func post(t *testing.T, server *httptest.Server, path string) (int, string) {
	response, err := server.Client().Post(server.URL+path, "text/plain", nil)
	if err != nil {
		t.Error(err)
		return 0, ""
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Error(err)
	}
	return response.StatusCode, string(body)
}

func expectStatuses(t *testing.T, server *httptest.Server, path string, expected ...int) {
	t.Helper()
	var got []int
	for range expected {
		status, _ := post(t, server, path)
		got = append(got, status)
	}
	if !reflect.DeepEqual(got, expected) {
		t.Errorf("%s: got %v, expected %v", path, got, expected)
	}
}

func TestOnlyWrongPasswordsCount(t *testing.T) {
	for name, build := range routers {
		t.Run(name, func(t *testing.T) {
			server := serve(t, build(newLimit(t, ratelimit.MustNew("sliding 3/hour")), hasRightPassword))
			expectStatuses(t, server, "/login?password=right", 200, 200, 200, 200, 200)
			expectStatuses(t, server, "/login?password=wrong", 401, 401, 401, 429, 429)
		})
	}
}

// Under Echo, a guess can take a permit between its refund and the late 401. The password check is slower than that
// gap: here the first guesses fail at once, and later ones only when every guess has been allowed or denied.
func TestOfFiftyGuessesAtOnceAtMostTwiceTheLimitPassAndAllOfThemCount(t *testing.T) {
	const guesses = 50
	for name, build := range routers {
		t.Run(name, func(t *testing.T) {
			var tried atomic.Int64
			var undecided, unanswered sync.WaitGroup
			undecided.Add(guesses)
			unanswered.Add(guesses)
			limiter := ratelimit.MustNew("sliding 3/hour")
			server := serve(t, build(newLimit(t, limiter), func(*http.Request) bool {
				isLater := tried.Add(1) > permits
				undecided.Done()
				if isLater {
					undecided.Wait()
				}
				return false
			}))
			for i := 0; i < guesses; i++ {
				go func() {
					defer unanswered.Done()
					if status, _ := post(t, server, "/login"); status != http.StatusUnauthorized {
						undecided.Done()
					}
				}()
			}
			unanswered.Wait()
			usage, err := limiter.Usage("ada")
			if err != nil {
				t.Fatal(err)
			}
			if passed := tried.Load(); passed < permits || passed > 2*permits || int64(usage[0].Used) != passed {
				t.Errorf("%d guesses passed, and %d count", passed, usage[0].Used)
			}
		})
	}
}

func TestGinCanStreamInsideALimit(t *testing.T) {
	engine := gin.New()
	engine.POST("/", func(c *gin.Context) {
		c.Stream(func(w io.Writer) bool {
			io.WriteString(w, "streamed")
			return false
		})
	})
	for _, isHTTP2 := range []bool{false, true} {
		server := httptest.NewUnstartedServer(newLimit(t, ratelimit.MustNew("1/day")).Handler(engine))
		server.EnableHTTP2 = isHTTP2
		server.StartTLS()
		t.Cleanup(server.Close)
		if _, body := post(t, server, "/"); body != "streamed" {
			t.Errorf("got %q with HTTP/2 set to %v", body, isHTTP2)
		}
	}
}
