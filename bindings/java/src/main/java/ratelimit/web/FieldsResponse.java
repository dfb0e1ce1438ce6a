package ratelimit.web;

import jakarta.servlet.ServletOutputStream;
import jakarta.servlet.http.HttpServletResponse;
import jakarta.servlet.http.HttpServletResponseWrapper;
import java.io.IOException;
import java.io.PrintWriter;

/** Adds the fields to a response before its first byte. */
final class FieldsResponse extends HttpServletResponseWrapper {
    private final Exchange exchange;
    /** During an include, the server replaces the wrapped response by one that ignores headers. */
    private final HttpServletResponse original;

    FieldsResponse(HttpServletResponse response, Exchange exchange) {
        super(response);
        this.exchange = exchange;
        original = response;
    }

    /** Adds the fields, the first time only. */
    void answer() {
        exchange.answer(original);
    }

    @Override
    public ServletOutputStream getOutputStream() throws IOException {
        answer();
        return super.getOutputStream();
    }

    @Override
    public PrintWriter getWriter() throws IOException {
        answer();
        return super.getWriter();
    }

    @Override
    public void flushBuffer() throws IOException {
        answer();
        super.flushBuffer();
    }

    @Override
    public void sendError(int status) throws IOException {
        answer();
        super.sendError(status);
    }

    @Override
    public void sendError(int status, String message) throws IOException {
        answer();
        super.sendError(status, message);
    }

    @Override
    public void sendRedirect(String location) throws IOException {
        answer();
        super.sendRedirect(location);
    }
}
