import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import jakarta.servlet.Filter;
import jakarta.servlet.ServletContext;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.catalina.startup.Tomcat;
import ratelimit.ClientOptions;
import ratelimit.FieldStyle;
import ratelimit.Limiter;
import ratelimit.LimiterBuilder;
import ratelimit.OnStoreError;
import ratelimit.web.FilterBuilder;
import ratelimit.web.RateLimitFilter;
import ratelimit.web.RequestKey;

/** The table's server for Tomcat. */
public final class Server extends HttpServlet {
    private static final long serialVersionUID = 1;
    private static final RequestKey BY_USER = RequestKey.by(request -> request.getHeader("x-user"));
    private static final Map<String, RequestKey> KEYS = Map.of(
            "header", RequestKey.byHeader("x-key"),
            "host", RequestKey.byHeader("host"),
            "proxy", RequestKey.byIp(ClientOptions.behind(1)),
            "function", BY_USER,
            "list", RequestKey.all(RequestKey.byHeader("x-key"), BY_USER),
            "throws", RequestKey.by(request -> broken()));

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
        context.addServlet("answer", new Server()).addMapping("/");
        for (JsonElement route : routes.getAsJsonArray()) {
            String path = route.getAsJsonObject().get("path").getAsString();
            for (JsonElement limit : route.getAsJsonObject().getAsJsonArray("limits")) {
                String name = "limit" + context.getFilterRegistrations().size();
                context.addFilter(name, filter(limit.getAsJsonObject())).addMappingForUrlPatterns(null, true, path);
            }
        }
    }

    private static Filter filter(JsonObject limit) {
        LimiterBuilder limiter = Limiter.builder(limit.remove("limit").getAsString());
        if (limit.has("max_identities")) {
            limiter.maxIdentities(limit.remove("max_identities").getAsLong());
        }
        if (limit.has("store")) {
            limiter.sharedByServer(limit.remove("store").getAsString(), limit.get("name").getAsString());
        }
        if (limit.has("on_store_error")) {
            String answer = limit.remove("on_store_error").getAsString();
            limiter.onStoreError(OnStoreError.valueOf(answer.toUpperCase(Locale.ROOT)));
        }
        if (limit.has("lockout_ms")) {
            limiter.lockout(Duration.ofMillis(limit.remove("lockout_ms").getAsLong()));
        }
        Limiter made = limiter.build();
        FilterBuilder filter = RateLimitFilter.builder(made);
        if (limit.remove("plan") != null) {
            filter.view(request -> {
                String plan = request.getHeader("x-plan");
                return plan == null ? null : made.withLimits(plan);
            });
        }
        limit.asMap().forEach((option, value) -> set(filter, option, value.getAsString()));
        return filter.build();
    }

    private static FilterBuilder set(FilterBuilder filter, String option, String word) {
        return switch (option) {
            case "name" -> filter.names(word);
            case "key" -> filter.key(KEYS.get(word));
            case "fields" -> filter.fields(FieldStyle.valueOf(word.toUpperCase(Locale.ROOT)));
            case "saturated_status" -> filter.saturatedStatus(Integer.parseInt(word));
            case "on_missing_key" -> word.equals("deny") ? filter.denyMissingKey() : filter.allowMissingKey();
            case "count_preflight" -> filter.countPreflight();
            case "dry_run" -> filter.dryRun();
            case "enabled" -> filter.enabled(Boolean.parseBoolean(word));
            case "cost" -> filter.cost(
                    request -> Long.parseLong(word.equals("function") ? request.getHeader("x-cost") : word));
            case "skip" -> filter.skip(request -> request.getHeader("x-skip") != null);
            case "refund_if" -> filter.refundIf(word.equals("throws") ? status -> broken() : status -> status < 400);
            case "on_denied" -> filter.onDenied((request, response, decision) -> {
                if (word.equals("status")) {
                    response.setStatus(418);
                } else if (word.equals("retry")) {
                    response.setHeader("Retry-After", "120");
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
        response.setStatus(request.getHeader("x-status") == null ? 200 : request.getIntHeader("x-status"));
        String remaining = RateLimitFilter.decisions(request).stream()
                .map(decision -> Long.toString(decision.remaining()))
                .collect(Collectors.joining(","));
        response.getWriter().print("remaining=" + remaining);
    }
}
