package routers

// The recipes of docs/languages/go.md. tests/web/test_recipes.py checks that they are the same here.

import (
	"net/http"
	"ratelimit"
	"ratelimit/web"
	"testing"

	"github.com/gin-gonic/gin"
	"github.com/labstack/echo/v4"
)

func siteAndLogins(t *testing.T) (*web.Limit, *web.Limit) {
	site, err := web.New(ratelimit.MustNew("sliding 10/hour"), web.Options{Names: []string{"site"}})
	if err != nil {
		t.Fatal(err)
	}
	return site, newLimit(t, ratelimit.MustNew("sliding 3/hour"))
}

func expectBothLimits(t *testing.T, handler http.Handler) {
	t.Helper()
	server := serve(t, handler)
	expectStatuses(t, server, "/login?password=right", 200, 200, 200, 200, 200)
	expectStatuses(t, server, "/login?password=wrong", 401, 401, 401, 429, 429)
	expectStatuses(t, server, "/other", 404, 404, 429)
}

func TestTheRecipeForEcho(t *testing.T) {
	site, logins := siteAndLogins(t)
	echoLogin := func(c echo.Context) error {
		if hasRightPassword(c.Request()) {
			return c.String(http.StatusOK, "welcome")
		}
		return echo.ErrUnauthorized
	}

	e := echo.New()
	e.POST("/login", echoLogin, echo.WrapMiddleware(logins.Handler))
	handler := site.Handler(e)

	expectBothLimits(t, handler)
}

func TestTheRecipeForGin(t *testing.T) {
	site, logins := siteAndLogins(t)
	ginLogin := func(c *gin.Context) {
		if !hasRightPassword(c.Request) {
			c.AbortWithStatus(http.StatusUnauthorized)
		}
	}

	engine := gin.New()
	engine.POST("/login", ginLogin)
	routes := http.NewServeMux()
	routes.Handle("/login", logins.Handler(engine))
	routes.Handle("/", engine)
	handler := site.Handler(routes)

	expectBothLimits(t, handler)
}
