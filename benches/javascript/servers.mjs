// Runs each side's server in its own process, and measures its CPU time for whole requests.
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { on, once } from "node:events";
import { connect } from "node:net";

// Pipelined requests share their system calls, whose cost varies more than the middleware's.
const PIPELINED = 32;

/** Runs in the server's process: reports the port, and replies to each message with the CPU time in seconds. */
export async function serve(server) {
  // On a busy machine, the other side's turn can outlast the default of 5 seconds.
  server.keepAliveTimeout = 600_000;
  await once(server.listen(0, "127.0.0.1"), "listening");
  process.on("message", () => {
    const { user, system } = process.cpuUsage();
    process.send((user + system) / 1e6);
  });
  process.on("disconnect", () => process.exit());
  process.send(server.address().port);
}

/** Returns the complete responses at the start of the text. Each must have a `Content-Length`. */
function responsesIn(text) {
  const responses = [];
  let start = 0;
  while (text.includes("\r\n\r\n", start)) {
    const head = text.slice(start, text.indexOf("\r\n\r\n", start) + 4);
    start += head.length + Number(/^content-length: (\d+)/im.exec(head)[1]);
    if (start <= text.length) responses.push({ status: Number(head.split(" ", 2)[1]), head });
  }
  return responses;
}

/** Starts a program that calls `serve`, and connects to its server. */
export async function start(program, ...settings) {
  const child = fork(program, settings);
  // Otherwise this process would wait for its reply forever.
  child.on("exit", (code) => assert.equal(code, 0, `the server for ${settings.join(" ")} has failed`));
  const [port] = await once(child, "message");
  const socket = connect(port, "127.0.0.1").setNoDelay().setEncoding("latin1");
  const chunks = on(socket, "data", { close: ["close"] });

  async function cpuSeconds() {
    child.send("usage");
    return (await once(child, "message"))[0];
  }

  /** Sends requests at once, and returns the status and the head of each response. */
  async function send(requests) {
    socket.write(requests.join(""));
    let text = "";
    for (;;) {
      text += (await chunks.next()).value[0];
      const responses = responsesIn(text);
      if (responses.length === requests.length) return responses;
    }
  }

  /** Returns the server's CPU seconds per request. `check` gets every response, and throws if it is wrong. */
  async function measure(batches, nextRequest, check) {
    const began = await cpuSeconds();
    for (let batch = 0; batch < batches; batch++) {
      for (const response of await send(Array.from({ length: PIPELINED }, nextRequest))) check(response);
    }
    return ((await cpuSeconds()) - began) / batches / PIPELINED;
  }

  function stop() {
    socket.destroy();
    child.disconnect();
    return once(child, "exit");
  }

  return { send, measure, stop };
}
