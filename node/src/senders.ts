// Runs the functions of stores for the engine.
import { hooks, readNews } from "./calls.js";
import { engine } from "./engine.js";

/** Gets the words of a request, and returns the answer. */
export type Sender = (words: string[]) => Promise<string>;

/** Weak, because a function can refer to its own limiter. */
const senders = new Map<number, WeakRef<Sender>>();
const collected = /* @__PURE__ */ new FinalizationRegistry<number>((number) => senders.delete(number));
let last = 0;

/** Returns the number under which the engine asks for a function. */
export function register(sender: Sender): number {
  hooks.sendRequest = sendRequest;
  senders.set(++last, new WeakRef(sender));
  collected.register(sender, last);
  return last;
}

function sendRequest(): void {
  const [request, sender, ...words] = engine.nextRequest();
  if (request !== undefined) void send(Number(request), senders.get(Number(sender))?.deref(), words);
}

/** The functions with an open request. They stay, because a late grant has to be given back. */
const busy = new WeakMap<Promise<string>, Sender>();

async function send(request: number, sender: Sender | undefined, words: string[]): Promise<void> {
  try {
    if (sender === undefined) throw new Error("its limiter has ended");
    const answer = sender(words);
    busy.set(answer, sender);
    engine.answer(request, await answer, false);
  } catch (error) {
    // It can be an error of another realm, as in jest.
    engine.answer(request, String((error as Error | undefined)?.message || error), true);
  }
  readNews();
}
