// The BullMQ recipe, with a record of its events. It is a worker, or runs each line of its input.
// A line is `enqueue URL BODY`, `empty`, or `forget URL`.
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Queue, Worker } from "bullmq";
import { deliver, enqueue, forgetTurns } from "./bullmq-webhooks.ts";

const connection = { url: process.env.BROKER_URL };
const record = (file, line) => appendFileSync(file, `${line}\n`);

function recordAndDeliver(job, token) {
  record("starts", `${job.data.url} ${job.data.body} ${job.data.dueAtMs / 1000}`);
  return deliver(job, token);
}

if (process.argv[2] === "worker") {
  const worker = new Worker("webhooks", recordAndDeliver, { connection, concurrency: 2 }).on("error", console.error);
  await worker.waitUntilReady();
  process.on("SIGTERM", () => worker.close().then(() => process.exit()));
  record("ready", "worker");
} else {
  const queue = new Queue("webhooks", { connection }).on("error", console.error);
  await queue.waitUntilReady();
  record("ready", "producer");
  const commands = {
    enqueue: (url, body) => enqueue(queue, url, body),
    empty: () => queue.drain(true),
    forget: forgetTurns,
  };
  for await (const line of createInterface(process.stdin)) {
    const [command, ...words] = line.split(" ");
    await commands[command](...words);
    record("done", line);
  }
}
