// One limit: its policy string, an explanation or a syntax error, and its effect on the traffic.
import { Limiter, type Details } from "ratelimit-rs/wasm";
import { type Scale, bars, marks, steps } from "./chart.js";
import { MOST_REQUESTS } from "./requests.js";
import { BARS, POINTS, type Result } from "./simulation.js";
import type { Traffic } from "./traffic.js";
import { count, explain, moment, plural, wait } from "./words.js";

export class Lane {
  readonly input: HTMLInputElement;
  readonly #root: HTMLElement;
  #result: Result | undefined;

  /** Fills a copy of the template `lane`. */
  constructor(template: HTMLTemplateElement, number: number) {
    this.#root = (template.content.cloneNode(true) as DocumentFragment).firstElementChild as HTMLElement;
    this.input = this.#part<HTMLInputElement>("input");
    this.input.id = `limit-${number}`;
    this.#part<HTMLLabelElement>("label").htmlFor = this.input.id;
    this.#part("label").textContent = `Limit ${number}`;
    this.#part(".meaning").id = `meaning-${number}`;
    this.input.setAttribute("aria-describedby", `meaning-${number}`);
    template.before(this.#root);
  }

  #part<E extends Element = HTMLElement>(selector: string): E {
    return this.#root.querySelector(selector) as E;
  }

  /**
   * Creates a limiter from the policy string and explains it. If that is invalid, shows the error and returns
   * undefined.
   */
  makeLimiter(): Limiter | undefined {
    const text = this.input.value;
    try {
      const limiter = text.trim() === "" ? undefined : new Limiter(text, { maxIdentities: MOST_REQUESTS });
      this.#explain(limiter);
      return limiter;
    } catch (error) {
      if (typeof (error as Details).code !== "string") throw error;
      this.#showError(text, error as Error & Details);
      return undefined;
    }
  }

  #explain(limiter: Limiter | undefined): void {
    this.input.removeAttribute("aria-invalid");
    this.#root.classList.toggle("stale", limiter === undefined);
    if (limiter === undefined) {
      this.#part(".meaning").replaceChildren(paragraph("Type a limit, for example 5/minute."));
      return;
    }
    const lines = limiter.policies.map(explain);
    const all = lines.length > 1 ? ["A request has to pass all of these:"] : [];
    this.#part(".meaning").replaceChildren(...[...all, ...lines].map((line) => paragraph(line)));
  }

  #showError(text: string, { message, offset }: Error & Details): void {
    this.input.setAttribute("aria-invalid", "true");
    this.#root.classList.add("stale");
    const place = document.createElement("code");
    if (offset !== null) {
      const mark = document.createElement("mark");
      const [character = ""] = text.slice(offset);
      // At the end of the text there is no character to mark, so a space shows the place.
      mark.textContent = character.trim() || "\u00a0";
      place.append(text.slice(0, offset), mark, text.slice(offset + character.length));
    }
    this.#part(".meaning").replaceChildren(paragraph(place), paragraph(message));
  }

  draw(result: Result, scale: Scale): void {
    this.#result = result;
    const { clients, deniedClients, mostDenied } = result;
    for (const [name, path] of Object.entries(bars(result, scale))) this.#part(`.bars .${name}`).setAttribute("d", path);
    this.#part(".bars .scale").replaceChildren(...marks(scale).map(label));
    this.#part(".remaining .scale").replaceChildren(...[Math.max(1, result.full), 0].map(label));
    this.#part(".remaining path").setAttribute("d", steps(result));
    const most = mostDenied && `most often ${mostDenied.name} (${count(mostDenied.denied)})`;
    const who = `for ${count(deniedClients)} of ${plural(clients, "client")}, ${most}`;
    this.#part(".who").textContent = clients === 1 || most === undefined ? "" : who;
  }

  /** Shows what has happened after `point` points; the rest of the charts is covered. */
  showPoint(point: number, traffic: Traffic, shown: number): void {
    const result = this.#result;
    if (result === undefined) return;
    const { names, startMs, endMs } = traffic;
    const part = point / POINTS;
    for (const cover of this.#root.querySelectorAll<HTMLElement>(".cover")) cover.style.left = `${part * 100}%`;
    const sum = (bars: Uint32Array) => bars.subarray(0, part * BARS).reduce((sum, count) => sum + count, 0);
    const [allowed, denied] = [sum(result.allowedBars), sum(result.deniedBars)];
    this.#part(".total-allowed").textContent = `${count(allowed)} allowed`;
    this.#part(".total-denied").textContent = `${count(denied)} denied`;
    this.#part(".of").textContent = `of ${plural(allowed + denied, "request")}`;
    const left = point === 0 ? result.full : (result.remaining[point - 1] as number);
    const waitMs = point === 0 ? 0 : (result.waitMs[point - 1] as number);
    const next = Number.isNaN(waitMs) ? "No request is ever allowed" : `The next is allowed in ${wait(waitMs)}`;
    const at = moment(startMs + part * (endMs - startMs), traffic);
    this.#part(".now").textContent =
      `At ${at}, ${names[shown]} has ${plural(left, "request")} left.${left === 0 ? ` ${next}.` : ""}`;
    const axis = [moment(startMs, traffic), `each bar: ${wait((endMs - startMs) / BARS)}`, moment(endMs, traffic)];
    this.#root.querySelectorAll(".axis span").forEach((span, index) => (span.textContent = axis[index] as string));
  }

  /** The result in words, for screen readers. */
  get summary(): string | undefined {
    const result = this.#result;
    const name = this.#part("label").textContent;
    if (this.#root.classList.contains("stale")) return `${name}: ${this.#part(".meaning p:last-child").textContent}`;
    return result && `${name}: ${count(result.allowed)} allowed, ${count(result.denied)} denied.`;
  }
}

/** Creates a scale label, short enough for the margin. */
function label(requests: number): HTMLElement {
  return paragraph(requests.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 }));
}

function paragraph(content: string | Node): HTMLParagraphElement {
  const paragraph = document.createElement("p");
  paragraph.append(content);
  return paragraph;
}
