package ratelimit;

import java.io.IOException;
import java.net.BindException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;

/** Ports for the servers that tests start. scripts/ports.py explains the rule. */
public final class Ports {
    /** The garbage collector would close a socket without a reference. */
    private static final List<DatagramSocket> RESERVATIONS = new ArrayList<>();

    private Ports() {}

    /** Returns a free TCP port, which no other test gets until this process exits. */
    public static synchronized int free() throws IOException {
        InetAddress loopback = InetAddress.getByName("127.0.0.1");
        for (int tried = 0; tried < 100; tried++) {
            int port = ThreadLocalRandom.current().nextInt(10_000, 20_000);
            try {
                RESERVATIONS.add(new DatagramSocket(port, loopback));
                new ServerSocket(port, 1, loopback).close();
                return port;
            } catch (BindException inUse) {
                // Another test has reserved it, or it has a server.
            }
        }
        throw new IOException("found no free port");
    }
}
