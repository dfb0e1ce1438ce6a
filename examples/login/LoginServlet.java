import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.text.Normalizer;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import ratelimit.ClientOptions;
import ratelimit.Decisions;
import ratelimit.Key;
import ratelimit.Limiter;
import ratelimit.Limiters;
import ratelimit.PermitRequest;

/**
 * Limits failed logins in a servlet: in 10 minutes, 20 for each IP address, and 5 for each account at that address.
 * docs/guides/login.md explains the design, and how to check it.
 *
 * <p>Behind an undeclared proxy, 20 failures lock all clients out. Unlike the filter, this servlet logs no warning
 * about it. To detect it, check the client's {@code isUntrustedField()}.
 */
public class LoginServlet extends HttpServlet {
    // Behind a proxy, use the setting from docs/guides/proxies.md.
    final ClientOptions clients = ClientOptions.DEFAULT;
    final Limiter perAddress = open("login-address", "sliding 20/10m");
    final Limiter perAccount = open("login-account", "sliding 5/10m");

    static Limiter open(String name, String policy) {
        return Limiter.builder(policy)
                .store("memory://", name) // In production: "redis://cache:6379"
                .build();
    }

    String addressOf(HttpServletRequest request) {
        var lines = Collections.list(request.getHeaders(clients.forwardingField()));
        var forwarded = lines.stream().map(String::getBytes).toList();
        String peer = Objects.toString(request.getRemoteAddr(), "");
        return clients.client(peer.getBytes(), forwarded).key();
    }

    boolean isValid(String name, String password) {
        return "correct horse".equals(password); // Your password check.
    }

    @Override
    protected void doPost(HttpServletRequest request, HttpServletResponse response)
            throws IOException {
        String name = request.getParameter("username");
        // Normalizing a huge name can take seconds.
        if (name == null || name.length() > 256) {
            response.sendError(400);
            return;
        }
        String account = Normalizer.normalize(name, Normalizer.Form.NFKC);
        String address = addressOf(request);
        Key key = Key.parts(address, account.strip().toLowerCase(Locale.ROOT));
        Decisions attempt = Limiters.checkAll(List.of(
                new PermitRequest(perAddress, address),
                new PermitRequest(perAccount, key, 1)));
        if (!attempt.isAllowed()) {
            long waitMs = attempt.refusal().orElseThrow().retryAfterMs();
            response.setHeader("Retry-After", String.valueOf((waitMs + 999) / 1000));
            response.sendError(429);
            return;
        }
        if (!isValid(name, request.getParameter("password"))) {
            response.sendError(401);
            return;
        }
        // Refund each part once, and never in finally, which would refund wrong passwords too.
        perAddress.refund(address, attempt.decisions().get(0));
        perAccount.refund(key, attempt.decisions().get(1));
        response.getWriter().print("welcome");
    }
}
