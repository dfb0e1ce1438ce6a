// Ports for the servers that tests start. scripts/ports.py explains the rule, which all languages share.
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

const FIRST_PORT = 10_000;
const PORT_COUNT = 10_000;
const BLOCKED_BY_FETCH = 10_080;
/** Each reservation holds a file descriptor. */
const MAX_RESERVATIONS = 100;

const reservations = [];
let offset = randomInt(PORT_COUNT);

/** Binds the UDP port, and returns its socket. Returns nothing if that or the TCP port of the same number is in use. */
async function reserve(port) {
  const socket = createSocket("udp4").unref();
  try {
    await once(socket.bind(port, "127.0.0.1"), "listening");
    const probe = createServer();
    await once(probe.listen(port, "127.0.0.1"), "listening");
    await once(probe.close(), "close");
    return socket;
  } catch (error) {
    socket.close();
    if (error.code !== "EADDRINUSE") throw error;
    return undefined;
  }
}

/** Returns a free TCP port. No other test gets it until this process has exited or taken 100 more. */
export async function freePort() {
  for (let tried = 0; tried < PORT_COUNT; tried++) {
    offset = (offset + 1) % PORT_COUNT;
    const port = FIRST_PORT + offset;
    if (port === BLOCKED_BY_FETCH) continue;
    const socket = await reserve(port);
    if (socket === undefined) continue;
    reservations.push(socket);
    if (reservations.length > MAX_RESERVATIONS) reservations.shift().close();
    return port;
  }
  throw new Error(`no port from ${FIRST_PORT} to ${FIRST_PORT + PORT_COUNT - 1} is free`);
}
