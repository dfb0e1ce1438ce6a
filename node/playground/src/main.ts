// Wires up the page: user input updates the traffic or the limits, and then the charts.
import { scaleOf } from "./chart.js";
import { Code } from "./code.js";
import { Lane } from "./lane.js";
import type { Log } from "./log.js";
import { Player } from "./player.js";
import { POINTS, type Result, simulate } from "./simulation.js";
import { Source } from "./source.js";
import { STEPS, type State, readState, writeState } from "./state.js";
import { type Traffic, busiest, makeTraffic } from "./traffic.js";
import { count, moment, plural } from "./words.js";

/** Clients that can be chosen: the busiest. */
const MOST_CHOICES = 50;
/** The debounce delay before changes are announced to screen readers and written to the URL. */
const SETTLED_MS = 500;

const find = <E extends HTMLElement = HTMLElement>(id: string): E => document.getElementById(id) as E;

const template = find<HTMLTemplateElement>("lane");
const lanes = [new Lane(template, 1), new Lane(template, 2)] as const;
const client = find<HTMLSelectElement>("client");
const sliders = (["rate", "burst", "clients", "seconds"] as const).map((name) => {
  const input = find<HTMLInputElement | HTMLSelectElement>(name);
  return { name, input, steps: STEPS[name] as readonly number[] };
});

const code = new Code(find("code"));
const source = new Source(changed);
let traffic: Traffic | undefined;
/** The source of the current traffic: a log, or the serialized settings. */
let origin: Log | string | undefined;
let running = new AbortController();
let settled = 0;

const player = new Player(find<HTMLInputElement>("moment"), find<HTMLButtonElement>("play"), () => {
  if (traffic === undefined) return;
  const { startMs, endMs } = traffic;
  const at = moment(startMs + (player.point / POINTS) * (endMs - startMs), traffic);
  find("moment").setAttribute("aria-valuetext", at);
  find("at").textContent = at;
  for (const lane of lanes) lane.showPoint(player.point, traffic, Number(client.value));
});

function state(): State {
  const numbers = Object.fromEntries(sliders.map(({ name, input, steps }) => [name, steps[Number(input.value)]]));
  return { ...(numbers as Omit<State, "limits">), limits: [lanes[0].input.value, lanes[1].input.value] };
}

function setState(state: State): void {
  for (const { name, input, steps } of sliders) input.value = String(steps.indexOf(state[name]));
  lanes.forEach((lane, index) => (lane.input.value = state.limits[index] as string));
}

/** Shows each slider's value beside it, and exposes it to screen readers. */
function labelSliders(): void {
  const { rate, burst, clients } = state();
  const words = { rate: count(rate), burst: burst === 1 ? "none" : `of ${burst}`, clients: plural(clients, "client") };
  for (const [name, text] of Object.entries(words)) {
    find(name).setAttribute("aria-valuetext", text);
    find(`${name}-value`).textContent = text;
  }
}

/** Cancels the work in progress, and returns the abort signal for the next. */
function restart(): AbortSignal {
  running.abort();
  running = new AbortController();
  return running.signal;
}

/** Shows the result of what is set now. Every change leads here. */
async function update(): Promise<void> {
  const signal = restart();
  document.body.setAttribute("aria-busy", "true");
  clearTimeout(settled);
  labelSliders();
  const limiters = lanes.map((lane) => lane.makeLimiter());
  code.show(lanes.map(({ input }, index) => limiters[index] && input.value));
  const results: (Result | undefined)[] = [];
  try {
    const traffic = await changeTraffic(signal);
    for (const limiter of limiters) {
      results.push(limiter && traffic && (await simulate(limiter, traffic, Number(client.value), signal)));
    }
  } finally {
    for (const limiter of limiters) limiter?.[Symbol.dispose]();
  }
  if (signal.aborted) return;
  const scale = scaleOf(results.filter((result) => result !== undefined));
  results.forEach((result, index) => result && lanes[index]?.draw(result, scale));
  player.end();
  document.body.removeAttribute("aria-busy");
  settled = window.setTimeout(settle, SETTLED_MS);
}

/** Takes the log's traffic or generates some, and lists its clients. Returns undefined if `signal` is aborted. */
async function changeTraffic(signal: AbortSignal): Promise<Traffic | undefined> {
  const { limits: _, ...settings } = state();
  const wanted = source.log ?? JSON.stringify(settings);
  if (wanted === origin) return traffic;
  const made = source.log?.traffic ?? (await makeTraffic(settings, signal));
  if (made === undefined) return undefined;
  [traffic, origin] = [made, wanted];
  const choices = busiest(made, MOST_CHOICES);
  client.replaceChildren(...choices.map(({ client, requests }) => {
    return new Option(`${made.names[client]} (${plural(requests, "request")})`, String(client));
  }));
  find("choice").hidden = choices.length === 1;
  return made;
}

/** Writes the state to the URL, and the result to the screen reader summary. */
function settle(): void {
  history.replaceState(null, "", writeState(state()));
  find("summary").textContent = lanes.map(({ summary }) => summary).join(" ");
}

/** Updates the page, and shows unexpected errors such as running out of memory for a log's clients. */
function changed(): void {
  update().catch((error: Error) => {
    find("log-status").textContent = `The page has to be loaded again: ${error.message}`;
  });
}

for (const { input } of sliders) input.addEventListener("input", changed);
for (const { input } of lanes) input.addEventListener("input", changed);
client.addEventListener("input", changed);
window.addEventListener("hashchange", () => {
  setState(readState(location.hash));
  source.close();
  find("traffic-title").scrollIntoView();
});

setState(readState(location.hash));
void update().then(() => {
  if (!matchMedia("(prefers-reduced-motion: reduce)").matches) player.play();
});
