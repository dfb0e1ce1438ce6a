// An LLM gateway that limits each customer's tokens per month, requests per minute and open streams.
// docs/guides/ai.md explains it, and has the same program for FastAPI.
//
// It needs Express 5 and Redis. Save it as streams.mts, and run:
//     node streams.mts
//     curl -iN 127.0.0.1:3000/chat -H 'x-api-key: key-of-acme' \
//       -H 'content-type: application/json' -d '{"prompt": "say a word"}'
import { finished } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import express, { type NextFunction, type Request, type Response } from "express";
import { shared } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/express";

interface Chat {
  prompt: string;
  maxTokens: number;
}

declare global {
  namespace Express {
    interface Request {
      customer: { id: string; plan: string };
      chat: Chat;
      usedTokens: number;
    }
  }
}

// Stands in for your database.
const CUSTOMERS = new Map([
  ["key-of-acme", { id: "acme", plan: "10000/month" }],
  ["key-of-globex", { id: "globex", plan: "5000000/month" }],
]);

/** Stands in for your tokenizer. */
function countTokens(text: string): number {
  return text.split(/\s+/).filter(Boolean).length;
}

/** Stands in for your provider's stream. Always pass it `maxTokens`, or a reply can cost more than was reserved. */
async function model(chat: Chat, signal: AbortSignal): Promise<AsyncIterable<string>> {
  async function* words(): AsyncIterable<string> {
    for (let index = 0; index < Math.min(20, chat.maxTokens); index++) yield await sleep(100, "word", { signal });
  }
  return words();
}

function authenticate(request: Request, response: Response, next: NextFunction): void {
  const customer = CUSTOMERS.get(request.get("x-api-key") ?? "");
  if (customer === undefined) {
    response.sendStatus(401);
    return;
  }
  request.customer = customer;
  next();
}

function validate(request: Request, response: Response, next: NextFunction): void {
  const { prompt, max_tokens: maxTokens = 500 } = request.body ?? {};
  const hasPrompt = typeof prompt === "string" && prompt.length >= 1 && prompt.length <= 20_000;
  const hasMaxTokens = Number.isInteger(maxTokens) && maxTokens >= 1 && maxTokens <= 4096;
  if (!hasPrompt || !hasMaxTokens) {
    response.sendStatus(422);
    return;
  }
  request.chat = { prompt, maxTokens };
  next();
}

const store = process.env.REDIS_URL ?? "redis://127.0.0.1:6379";
const calls = shared("sliding 20/minute", { name: "requests", store });
const places = concurrency(2, { name: "streams", store });
// To change a quota, edit the customer's plan. Editing this policy string resets everybody's usage.
const quota = shared("10000/month", { name: "tokens", store });

const key = (request: Request): string => request.customer.id;
const tokens = rateLimit((request) => quota.withLimits(request.customer.plan), {
  key,
  cost: ({ chat }) => countTokens(chat.prompt) + chat.maxTokens,
});

/**
 * Replaces the estimate with the true cost when the response ends or the client leaves. The handler cannot do this:
 * a concurrency limit does not call it for a client that has already left.
 */
function settleAtEnd(request: Request, response: Response, next: NextFunction): void {
  request.usedTokens = 0;
  finished(response, () => tokens.settle(request, request.usedTokens));
  next();
}

async function complete(request: Request, response: Response): Promise<void> {
  const closed = new AbortController();
  finished(response, () => closed.abort());
  try {
    // Counted before the call, because the provider bills the prompt even if the client leaves meanwhile.
    request.usedTokens = countTokens(request.chat.prompt);
    const chunks = await model(request.chat, closed.signal).catch((error: unknown) => {
      request.usedTokens = 0;
      throw error;
    });
    response.type("text/event-stream").flushHeaders();
    for await (const text of chunks) {
      request.usedTokens += countTokens(text);
      response.write(`data: ${JSON.stringify(text)}\n\n`);
    }
  } catch (error) {
    if (!closed.signal.aborted) throw error;
  }
  response.end(); // Releases the stream's place, also after a disconnect.
}

const app = express();
app.post(
  "/chat",
  authenticate,
  rateLimit(calls, { key }),
  express.json(),
  validate,
  tokens,
  settleAtEnd, // Before the concurrency limit.
  rateLimit(places, { key }),
  complete,
);
app.listen(Number(process.env.PORT ?? 3000), "127.0.0.1");
