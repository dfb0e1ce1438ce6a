// The code for one of the limits, to copy.
import { SNIPPETS } from "./snippets.js";

export class Code {
  readonly #root: HTMLElement;
  #limits: readonly (string | undefined)[] = [];

  constructor(root: HTMLElement) {
    this.#root = root;
    this.#part("language").append(...Object.keys(SNIPPETS).map((name) => new Option(name)));
    root.addEventListener("input", () => this.show(this.#limits));
    this.#part("copy").addEventListener("click", () => void this.#copy());
  }

  #part<E extends HTMLElement = HTMLSelectElement>(id: string): E {
    return this.#root.querySelector(`#${id}`) as E;
  }

  /** Takes each limit's policy string, or undefined for one that is empty or invalid. */
  show(limits: readonly (string | undefined)[]): void {
    this.#limits = limits;
    const index = this.#part("chosen").selectedIndex;
    const limit = limits[index]?.trim().replace(/\s+/g, " ");
    const code = limit && SNIPPETS[this.#part("language").value]?.(JSON.stringify(limit));
    this.#part("snippet").textContent = code ?? `Limit ${index + 1} is empty or has an error.`;
    this.#part<HTMLButtonElement>("copy").disabled = code === undefined;
    this.#part("copied").textContent = "";
  }

  async #copy(): Promise<void> {
    const snippet = this.#part("snippet");
    try {
      await navigator.clipboard.writeText(snippet.textContent);
      this.#part("copied").textContent = "Copied.";
    } catch {
      // A page without HTTPS has no clipboard.
      getSelection()?.selectAllChildren(snippet);
      this.#part("copied").textContent = "The code is selected. Copy it with your keyboard or menu.";
    }
  }
}
