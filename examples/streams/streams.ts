// An LLM gateway that streams chat completions to OpenAI's SDKs. It limits each customer's tokens per minute and per
// month, requests per minute and open streams. docs/guides/ai.md explains it, and has the same program for FastAPI.
//
// It needs Express 5 and Redis. Save it as streams.mts, and run:
//     node streams.mts
//     curl -iN 127.0.0.1:3000/v1/chat/completions --oauth2-bearer key-of-acme \
//       --json '{"messages":[{"role":"user","content":"say a word"}],"stream":true}'
import { finished } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import express, { type NextFunction, type Request, type Response } from "express";
import { type Decision, shared } from "ratelimit-rs";
import { concurrency } from "ratelimit-rs/concurrency";
import { rateLimit } from "ratelimit-rs/express";

interface Message {
  role: string;
  content: string;
}

interface Chat {
  messages: Message[];
  promptTokens: number;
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
  ["Bearer key-of-acme", { id: "acme", plan: "sliding 5000/minute; 10000/month" }],
  ["Bearer key-of-globex", { id: "globex", plan: "sliding 90000/minute; 5000000/month" }],
]);

/** Stands in for your tokenizer. */
function countTokens(text: string): number {
  return text.split(/\s+/).filter(Boolean).length;
}

/** Stands in for your provider's stream. Always pass it `maxTokens`, or a reply can cost more than was reserved. */
async function model(chat: Chat, signal: AbortSignal): Promise<AsyncIterable<string>> {
  async function* words(): AsyncIterable<string> {
    for (let index = 0; index < Math.min(20, chat.maxTokens); index++) yield await sleep(100, "word ", { signal });
  }
  return words();
}

function authenticate(request: Request, response: Response, next: NextFunction): void {
  const customer = CUSTOMERS.get(request.get("authorization") ?? "");
  if (customer === undefined) {
    response.sendStatus(401);
    return;
  }
  request.customer = customer;
  next();
}

function isMessage(message: Message | null): boolean {
  const roles = ["system", "developer", "user", "assistant"];
  return typeof message?.content === "string" && roles.includes(message.role);
}

function validate(request: Request, response: Response, next: NextFunction): void {
  const body = request.body ?? {};
  const { max_tokens: deprecatedMax = 500, max_completion_tokens: maxTokens = deprecatedMax } = body;
  const hasMessages = Array.isArray(body.messages) && body.messages.length >= 1 && body.messages.every(isMessage);
  const hasMaxTokens = Number.isInteger(maxTokens) && maxTokens >= 1 && maxTokens <= 4096;
  if (!hasMessages || !hasMaxTokens || body.stream !== true) {
    const message = "Send text messages, with stream: true and max_tokens from 1 to 4096.";
    response.status(422).json({ error: { message, type: "invalid_request_error" } });
    return;
  }
  // Other properties are not counted, so they must not reach the model.
  const messages: Message[] = body.messages.map(({ role, content }: Message) => ({ role, content }));
  const promptTokens = messages.reduce((sum, { content }) => sum + countTokens(content), 0);
  request.chat = { messages, promptTokens, maxTokens };
  next();
}

function reasonFor({ retryAfterMs }: Decision): [code: string, message: string] {
  if (retryAfterMs === null) return ["request_too_large", "Request too large for your plan."];
  if (retryAfterMs > 60_000) return ["insufficient_quota", "Not enough tokens left this month."];
  return ["rate_limit_exceeded", "Rate limit reached."];
}

/** Responds with an OpenAI error. Without `x-should-retry`, version 6 of the SDK would sleep until next month. */
function onDenied(_request: Request, response: Response, decision: Decision): void {
  const [code, message] = reasonFor(decision);
  response.set("x-should-retry", String(code === "rate_limit_exceeded"));
  response.json({ error: { message, type: code, code } });
}

const store = process.env.REDIS_URL ?? "redis://127.0.0.1:6379";
const calls = shared("sliding 20/minute", { name: "requests", store });
const places = concurrency(2, { name: "streams", store });
// To change a quota, edit the customer's plan. Editing this policy string resets everybody's usage.
const quota = shared("sliding 5000/minute; 10000/month", { name: "tokens", store });

const key = (request: Request): string => request.customer.id;
const tokens = rateLimit((request) => quota.withLimits(request.customer.plan), {
  key,
  onDenied,
  cost: ({ chat }) => chat.promptTokens + chat.maxTokens,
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

function event(delta: Partial<Message>, finishReason: string | null = null): string {
  const chunk = { object: "chat.completion.chunk", choices: [{ index: 0, delta, finish_reason: finishReason }] };
  return `data: ${JSON.stringify(chunk)}\n\n`;
}

async function complete(request: Request, response: Response): Promise<void> {
  const closed = new AbortController();
  finished(response, () => closed.abort());
  try {
    // Counted before the call, because the provider bills the prompt even if the client leaves meanwhile.
    request.usedTokens = request.chat.promptTokens;
    const chunks = await model(request.chat, closed.signal).catch((error: unknown) => {
      request.usedTokens = 0;
      throw error;
    });
    response.type("text/event-stream").write(event({ role: "assistant" }));
    for await (const text of chunks) {
      request.usedTokens += countTokens(text);
      response.write(event({ content: text }));
    }
    response.write(`${event({}, "stop")}data: [DONE]\n\n`);
  } catch (error) {
    if (!closed.signal.aborted) throw error;
  }
  response.end(); // Releases the stream's place, also after a disconnect.
}

const app = express();
app.post(
  "/v1/chat/completions",
  authenticate,
  rateLimit(calls, { key, onDenied }),
  express.json({ limit: "1mb" }), // The default of 100 kB is less than the largest plan allows.
  validate,
  tokens,
  settleAtEnd, // Before the concurrency limit.
  rateLimit(places, { key, onDenied }),
  complete,
);
app.listen(Number(process.env.PORT ?? 3000), "127.0.0.1");
