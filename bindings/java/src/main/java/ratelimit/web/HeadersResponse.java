package ratelimit.web;

import jakarta.servlet.ServletOutputStream;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.io.IOException;
import java.io.PrintWriter;

/** Adds the rate limit headers to a response before its first byte. */
final class HeadersResponse extends HttpServletResponseWrapper {
    private final Exchange exchange;
    /** During an include, the server replaces the wrapped response by one that ignores headers. */
    private final HttpServletResponse original;

    HeadersResponse(HttpServletResponse response, Exchange exchange) {
        super(response);
        this.exchange = exchange;
        original = response;
    }

    /** Adds the headers. Only the first call has an effect. */
    void writeHeaders() {
        exchange.writeHeaders(original);
    }

    @Override
    public ServletOutputStream getOutputStream() throws IOException {
        writeHeaders();
        return super.getOutputStream();
    }

    @Override
    public PrintWriter getWriter() throws IOException {
        writeHeaders();
        return super.getWriter();
    }

    @Override
    public void flushBuffer() throws IOException {
        writeHeaders();
        exchange.refundAnswered(original);
        super.flushBuffer();
    }

    @Override
    public void sendError(int status) throws IOException {
        writeHeaders();
        super.sendError(status);
    }

    @Override
    public void sendError(int status, String message) throws IOException {
        writeHeaders();
        super.sendError(status, message);
    }

    @Override
    public void sendRedirect(String location) throws IOException {
        writeHeaders();
        super.sendRedirect(location);
    }
}
