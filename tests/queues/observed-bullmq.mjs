// The BullMQ recipe, with a record of its events. It is a worker, or enqueues each line `URL BODY` of its input.
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Queue, Worker } from "bullmq";
import { deliver, enqueue } from "./bullmq-webhooks.ts";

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
  for await (const line of createInterface(process.stdin)) {
    await enqueue(queue, ...line.split(" "));
    record("enqueued", line);
  }
}
