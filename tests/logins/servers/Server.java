import jakarta.servlet.*;
import jakarta.servlet.http.*;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.Socket;
import org.apache.catalina.startup.Tomcat;

/** Serves the Java logins of examples/login. The argument is a directory for Tomcat. */
public class Server {
    /** Asks the test's password check. */
    static boolean compare(String password) {
        try (Socket service = new Socket("127.0.0.1", Integer.parseInt(System.getenv("PASSWORDS_PORT")))) {
            service.getOutputStream().write((password + "\n").getBytes());
            return service.getInputStream().read() == 'y';
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    static void setUp(ServletContext context) {
        // Tomcat's conf/web.xml sets this, but an embedded Tomcat does not read that file.
        context.setRequestCharacterEncoding("UTF-8");
        context.addServlet("servlet", new LoginServlet()).addMapping("/servlet");
        context.addServlet("others", new HttpServlet() {}).addMapping("/");

        LoginFilter.register(context);
        Filter security = Server::logIn;
        context.addFilter("security", security).addMappingForUrlPatterns(null, false, "/login/*");
    }

    /** Like Spring Security's form login, it always redirects, and a success creates the session. */
    static void logIn(ServletRequest request, ServletResponse response, FilterChain chain) throws IOException {
        HttpServletResponse redirect = (HttpServletResponse) response;
        if (compare(request.getParameter("password"))) {
            ((HttpServletRequest) request).getSession();
            redirect.sendRedirect(redirect.encodeRedirectURL("/welcome"));
        } else {
            redirect.sendRedirect("/login?error");
        }
    }

    public static void main(String[] arguments) throws Exception {
        Tomcat tomcat = new Tomcat();
        tomcat.setBaseDir(arguments[0]);
        tomcat.setPort(Integer.parseInt(System.getenv("PORT")));
        tomcat.getConnector().setProperty("address", "127.0.0.1");
        tomcat.getConnector().setThrowOnFailure(true);
        tomcat.addContext("", null).addServletContainerInitializer((classes, context) -> setUp(context), null);
        tomcat.start();
        System.out.println("listening on " + tomcat.getConnector().getLocalPort());
        tomcat.getServer().await();
    }
}
