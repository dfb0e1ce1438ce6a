import jakarta.servlet.Filter;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletContext;
import ratelimit.ClientOptions;
import ratelimit.Limiter;
import ratelimit.web.RateLimitFilter;
import ratelimit.web.RequestKey;

/**
 * Limits a login whose password is checked by a filter, as in Spring Security. It counts every attempt, so its limit is
 * looser than that of LoginServlet.
 *
 * <p>Register it before the filter that checks the password, or it never sees a login. In Spring Boot, give its
 * {@code FilterRegistrationBean} an order below Spring Security's -100.
 *
 * <p>HTTP Basic authentication checks passwords on every path, so this mapping does not cover it.
 */
public class LoginFilter {
    public static void register(ServletContext context) {
        // Behind a proxy, use the setting from docs/guides/proxies.md.
        RequestKey byIp = RequestKey.byIp(ClientOptions.DEFAULT);
        Limiter attempts = Limiter.builder("sliding 30/10m")
                .store("memory://", "login") // In production: "redis://cache:6379"
                .build();
        Filter logins = RateLimitFilter.builder(attempts)
                .key(byIp)
                .names("login")
                .skip(request -> request.getMethod().equals("GET")) // GET only shows the form.
                .build();
        FilterRegistration.Dynamic login = context.addFilter("login", logins);
        login.setAsyncSupported(true);
        login.addMappingForUrlPatterns(null, false, "/login/*");
    }
}
