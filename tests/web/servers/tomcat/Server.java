import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import jakarta.servlet.AsyncContext;
import jakarta.servlet.AsyncEvent;
import jakarta.servlet.AsyncListener;
import jakarta.servlet.FilterChain;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletException;
import jakarta.servlet.ServletRequest;
import jakarta.servlet.ServletResponse;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.catalina.startup.Tomcat;
import ratelimit.ClientOptions;
import ratelimit.FieldStyle;
import ratelimit.Limiter;
import ratelimit.LimiterBuilder;
import ratelimit.OnStoreError;
import ratelimit.web.FilterBuilder;
import ratelimit.web.RateLimitFilter;
import ratelimit.web.RequestKey;

/** The server for Tomcat. */
public final class Server extends HttpServlet {
    private static final long serialVersionUID = 1;
    private static final RequestKey BY_USER = RequestKey.by(request -> request.getHeader("x-user"));
    private static final RequestKey BY_PEER = RequestKey.byIp(ClientOptions.DEFAULT);
    private static final Map<String, RequestKey> KEYS = Map.of(
            "header", RequestKey.byHeader("x-key"),
            "host", RequestKey.byHeader("host"),
            "Authorization", RequestKey.byHeader("Authorization"),
            "PROXY-AUTHORIZATION", RequestKey.byHeader("PROXY-AUTHORIZATION"),
            "cookie", RequestKey.byHeader("cookie"),
            "proxy", RequestKey.byIp(ClientOptions.behind(1)),
            "function", BY_USER,
            "list", RequestKey.all(RequestKey.byHeader("x-key"), BY_USER),
            "throws", RequestKey.by(request -> broken()));
    private static final Map<String, IntPredicate> REFUNDS = Map.of(
            "success", status -> status < 400,
            "failure", status -> status >= 500,
            "always", status -> true,
            "throws", status -> broken());
    private static final Map<String, Limiter> LIMITERS = new HashMap<>();
    /** The limits of each path, outermost first. */
    private static final Map<String, List<RateLimitFilter>> ROUTES = new HashMap<>();

    public static void main(String[] arguments) throws Exception {
        JsonElement routes = JsonParser.parseString(Files.readString(Path.of(System.getenv("ROUTES"))));
        Tomcat tomcat = new Tomcat();
        tomcat.setPort(0);
        tomcat.getConnector().setProperty("address", "127.0.0.1");
        tomcat.addContext("", null).addServletContainerInitializer((classes, context) -> attach(routes, context), null);
        tomcat.start();
        System.out.println("listening on " + tomcat.getConnector().getLocalPort());
        tomcat.getServer().await();
    }

    private static void attach(JsonElement routes, ServletContext context) {
        var servlet = context.addServlet("answer", new Server());
        servlet.addMapping("/");
        servlet.setAsyncSupported(true);
        FilterRegistration.Dynamic outer = context.addFilter("outer", Server::outsideLimits);
        outer.addMappingForUrlPatterns(null, true, "/*");
        outer.setAsyncSupported(true);
        for (JsonElement route : routes.getAsJsonArray()) {
            String path = route.getAsJsonObject().get("path").getAsString();
            for (JsonElement limit : route.getAsJsonObject().getAsJsonArray("limits")) {
                String name = "limit" + context.getFilterRegistrations().size();
                RateLimitFilter built = filter(limit.getAsJsonObject());
                ROUTES.computeIfAbsent(path, unused -> new ArrayList<>()).add(built);
                FilterRegistration.Dynamic filter = context.addFilter(name, built);
                filter.addMappingForUrlPatterns(null, true, path);
                filter.setAsyncSupported(true);
            }
        }
    }

    /** Sets the response header that a request asks for, and arranges the calls after a timeout. */
    private static void outsideLimits(ServletRequest request, ServletResponse response, FilterChain chain)
            throws IOException, ServletException {
        String line = ((HttpServletRequest) request).getHeader("x-outer");
        if (line != null) {
            String[] header = line.split(": ");
            ((HttpServletResponse) response).setHeader(header[0], header[1]);
        }
        chain.doFilter(request, response);
        if (request.isAsyncStarted()) {
            // This listener comes after that of the limits, so the calls follow their refunds.
            Runnable laterCalls = calls((HttpServletRequest) request, "x-later-calls");
            request.getAsyncContext().addListener(new GatewayTimeout((HttpServletResponse) response, laterCalls));
        }
    }

    private static RateLimitFilter filter(JsonObject limit) {
        JsonElement shared = limit.remove("limiter");
        LimiterBuilder limiter = Limiter.builder(limit.remove("limit").getAsString());
        if (limit.has("max_identities")) {
            limiter.maxIdentities(limit.remove("max_identities").getAsLong());
        }
        if (limit.has("store")) {
            limiter.store(limit.remove("store").getAsString(), (shared != null ? shared : limit.get("name")).getAsString());
            limiter.deadline(Duration.ofMinutes(1));
        } else {
            limiter.clock(Calls.CLOCK);
        }
        if (limit.has("on_store_error")) {
            String answer = limit.remove("on_store_error").getAsString();
            limiter.onStoreError(OnStoreError.valueOf(answer.toUpperCase(Locale.ROOT)));
        }
        if (limit.has("lockout_ms")) {
            limiter.lockout(Duration.ofMillis(limit.remove("lockout_ms").getAsLong()));
        }
        Limiter made =
                shared == null ? limiter.build() : LIMITERS.computeIfAbsent(shared.getAsString(), name -> limiter.build());
        if (limit.has("blocked")) {
            made.block(limit.remove("blocked").getAsString(), Duration.ofHours(1));
        }
        FilterBuilder filter = RateLimitFilter.builder(made);
        if (limit.remove("plan") != null) {
            filter.view(request -> {
                String plan = request.getHeader("x-plan");
                return plan == null ? null : made.withLimits(plan);
            });
        }
        if (limit.has("view")) {
            String view = limit.remove("view").getAsString();
            filter.view(request -> made.withLimits(view));
        }
        limit.asMap().forEach((option, value) -> set(filter, option, value.getAsString()));
        return filter.build();
    }

    private static FilterBuilder set(FilterBuilder filter, String option, String word) {
        return switch (option) {
            case "name" -> filter.names(word);
            case "key" -> filter.key(word.equals("ip") || word.equals("peer") ? BY_PEER : KEYS.get(word));
            case "fields" -> filter.fields(FieldStyle.valueOf(word.toUpperCase(Locale.ROOT)));
            case "saturated_status" -> filter.saturatedStatus(Integer.parseInt(word));
            case "on_missing_key" -> word.equals("deny") ? filter.denyMissingKey() : filter.allowMissingKey();
            case "count_preflight" -> filter.countPreflight();
            case "roll_back" -> filter.rollBack(Boolean.parseBoolean(word));
            case "dry_run" -> filter.dryRun();
            case "enabled" -> filter.enabled(Boolean.parseBoolean(word));
            case "cost" -> filter.cost(
                    request -> Long.parseLong(word.equals("function") ? request.getHeader("x-cost") : word));
            case "skip" -> filter.skip(request -> request.getHeader("x-skip") != null);
            case "refund_if" -> filter.refundIf(REFUNDS.get(word));
            case "on_denied" -> filter.onDenied((request, response, decision) -> {
                if (word.equals("status")) {
                    response.setStatus(418);
                } else if (word.equals("retry")) {
                    response.setHeader("Retry-After", "120");
                } else if (word.equals("cacheable")) {
                    response.addHeader("Cache-Control", "max-age=5");
                }
                response.getWriter().print("slow down");
            });
            default -> throw new IllegalArgumentException(option + " is no option");
        };
    }

    private static <T> T broken() {
        throw new IllegalStateException("broken");
    }

    @Override
    protected void service(HttpServletRequest request, HttpServletResponse response) throws IOException {
        if (request.getRequestURI().equals("/usage")) {
            response.getWriter().print(usage(request.getHeader("x-limiters")));
            return;
        }
        calls(request, "x-calls").run();
        String end = request.getHeader("x-end");
        if ("throw".equals(end)) {
            broken();
        } else if ("timeout".equals(end)) {
            request.startAsync().setTimeout(1);
        } else {
            answer(request, response);
        }
        if ("stream".equals(end)) {
            response.flushBuffer();
            calls(request, "x-later-calls").run();
        }
    }

    private static Runnable calls(HttpServletRequest request, String header) {
        List<RateLimitFilter> limits = ROUTES.getOrDefault(request.getRequestURI(), List.of());
        return new Calls(request.getHeader(header), limits.stream().map(limit -> limit.settlement(request)).toList());
    }

    private static String usage(String names) {
        return Stream.of(names.split(" "))
                .filter(name -> !name.isEmpty())
                .flatMap(name -> Stream.of("ada", "bob").map(LIMITERS.get(name)::usage))
                .map(usage -> Long.toString(usage.get(0).used()))
                .collect(Collectors.joining(","));
    }

    private static void answer(HttpServletRequest request, HttpServletResponse response) throws IOException {
        response.setStatus(request.getHeader("x-status") == null ? 200 : request.getIntHeader("x-status"));
        if ("cors".equals(request.getHeader("x-end"))) {
            response.setHeader("Access-Control-Allow-Methods", "POST");
        } else if ("cors-headers".equals(request.getHeader("x-end"))) {
            response.setHeader("Access-Control-Allow-Headers", "content-type");
        }
        String remaining = RateLimitFilter.decisions(request).stream()
                .map(decision -> Long.toString(decision.remaining()))
                .collect(Collectors.joining(","));
        response.getWriter().print("remaining=" + remaining);
    }

    private record GatewayTimeout(HttpServletResponse response, Runnable laterCalls) implements AsyncListener {
        @Override
        public void onTimeout(AsyncEvent event) {
            response.setStatus(504);
            event.getAsyncContext().complete();
        }

        @Override
        public void onComplete(AsyncEvent event) {
            laterCalls.run();
        }

        @Override
        public void onError(AsyncEvent event) {}

        @Override
        public void onStartAsync(AsyncEvent event) {}
    }
}
