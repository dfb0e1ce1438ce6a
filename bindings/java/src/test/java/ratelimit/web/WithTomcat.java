package ratelimit.web;

import static org.junit.jupiter.api.Assertions.assertEquals;

import jakarta.servlet.AsyncContext;
import jakarta.servlet.DispatcherType;
import jakarta.servlet.Filter;
import jakarta.servlet.FilterRegistration;
import jakarta.servlet.ServletContext;
import jakarta.servlet.ServletException;
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.function.Consumer;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.catalina.Context;
import org.apache.catalina.Wrapper;
import org.apache.catalina.startup.Tomcat;
import org.apache.tomcat.util.descriptor.web.ErrorPage;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.io.TempDir;
import ratelimit.Limiter;

/** Gives each test a real server, and a client. */
abstract class WithTomcat {
    static final RequestKey ADA = RequestKey.by(request -> "ada");

    /** Without it, each stop of a server writes a page about memory that the test does not share. */
    private static final Logger LOGGER = Logger.getLogger("org.apache");

    static {
        LOGGER.setLevel(Level.SEVERE);
    }

    private final HttpClient client = HttpClient.newHttpClient();
    final Tomcat tomcat = new Tomcat();

    @TempDir
    Path folder;

    /** Answers "hello" with the status in the query, or 200. */
    private static final class Hello extends HttpServlet {
        private static final long serialVersionUID = 1;

        @Override
        protected void service(HttpServletRequest request, HttpServletResponse response)
                throws IOException, ServletException {
            if (request.getQueryString() != null) {
                response.setStatus(Integer.parseInt(request.getQueryString()));
            }
            switch (request.getDispatcherType() == DispatcherType.REQUEST ? request.getRequestURI() : "") {
                case "/error" -> response.sendError(404);
                case "/dispatch" -> request.startAsync().dispatch("/inner");
                case "/forward" -> request.getRequestDispatcher("/inner").forward(request, response);
                case "/include" -> request.getRequestDispatcher("/inner").include(request, response);
                case "/late" -> request.startAsync().setTimeout(1);
                case "/proxy" -> {
                    response.setHeader("RateLimit", "\"theirs\";a=1");
                    response.setHeader("X-RateLimit-Limit", "77");
                }
                case "/async" -> {
                    AsyncContext later = request.startAsync();
                    later.start(() -> {
                        try {
                            later.getResponse().getWriter().print("later");
                        } catch (IOException error) {
                            throw new AssertionError(error);
                        }
                        later.complete();
                    });
                }
                default -> response.getWriter().print("hello");
            }
        }
    }

    static Limiter limiter(String limits) {
        return Limiter.builder(limits)
                .clock(Clock.fixed(Instant.EPOCH, ZoneOffset.UTC))
                .build();
    }

    /** The filters are for all kinds of dispatch, the first for all paths and the others only for /inner. */
    void serve(Filter... filters) throws Exception {
        start(context -> {
            for (int i = 0; i < filters.length; i++) {
                FilterRegistration.Dynamic added = context.addFilter("limit " + i, filters[i]);
                added.setAsyncSupported(true);
                added.addMappingForUrlPatterns(EnumSet.allOf(DispatcherType.class), true, i == 0 ? "/*" : "/inner");
            }
        });
    }

    /** Starts a server on a free port. */
    void start(Consumer<ServletContext> attach) throws Exception {
        tomcat.setBaseDir(folder.toString());
        tomcat.setHostname("127.0.0.1");
        tomcat.getConnector().setPort(0);
        tomcat.getConnector().setProperty("address", "127.0.0.1");
        Context context = tomcat.addContext("", null);
        Wrapper servlet = Tomcat.addServlet(context, "hello", new Hello());
        servlet.setAsyncSupported(true);
        servlet.addMapping("/");
        ErrorPage page = new ErrorPage();
        page.setLocation("/inner");
        context.addErrorPage(page);
        context.addServletContainerInitializer((classes, started) -> attach.accept(started), null);
        tomcat.start();
    }

    @AfterEach
    void stop() throws Exception {
        tomcat.stop();
        tomcat.destroy();
    }

    HttpResponse<String> ask(String method, String path, String... headers) throws Exception {
        URI uri = URI.create("http://127.0.0.1:" + tomcat.getConnector().getLocalPort() + path);
        HttpRequest.Builder request =
                HttpRequest.newBuilder(uri).method(method, HttpRequest.BodyPublishers.noBody());
        for (int i = 0; i < headers.length; i += 2) {
            request.header(headers[i], headers[i + 1]);
        }
        return client.send(request.build(), HttpResponse.BodyHandlers.ofString());
    }

    void expect(List<Integer> statuses, String method, String path, String... headers) throws Exception {
        List<Integer> got = new ArrayList<>();
        for (int i = 0; i < statuses.size(); i++) {
            got.add(ask(method, path, headers).statusCode());
        }
        assertEquals(statuses, got);
    }
}
