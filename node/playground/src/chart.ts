// The shapes of a chart. Each is the `d` of one path, in a box of WIDTH times HEIGHT that the page stretches.
import { BARS, POINTS, type Result } from "./simulation.js";

const WIDTH = 240;
const HEIGHT = 100;
/** The minimum height of a bar that is not empty, so that one request among thousands is visible. */
const LEAST = 2;
const GAP = 0.8;
/** About as many steps as a scale has. */
const STEPS = 4;

/** The requests at both ends of the scale, and between two marks. All charts share it, so that they can be compared. */
export interface Scale {
  readonly allowed: number;
  readonly denied: number;
  readonly step: number;
}

export function scaleOf(results: readonly Result[]): Scale {
  const most = (bars: readonly Uint32Array[]) => Math.max(0, ...bars.map((each) => Math.max(...each)));
  const allowed = Math.max(1, most(results.map(({ allowedBars }) => allowedBars)));
  const denied = most(results.map(({ deniedBars }) => deniedBars));
  const least = Math.ceil((allowed + denied) / STEPS);
  const power = 10 ** (String(least).length - 1);
  const step = power * ([1, 2, 5].find((digit) => digit * power >= least) ?? 10);
  return { allowed: Math.ceil(allowed / step) * step, denied: Math.ceil(denied / step) * step, step };
}

/** Returns the numbers of a scale from top to bottom. They have equal distances. */
export function marks({ allowed, denied, step }: Scale): number[] {
  return Array.from({ length: (allowed + denied) / step + 1 }, (_, index) => Math.abs(allowed - index * step));
}

/** The paths of allowed and denied requests, of the line between them, and of the lines at the marks. */
export type Bars = Readonly<Record<"allowed" | "denied" | "zero" | "grid", string>>;

/** Draws allowed requests upwards and denied ones downwards from one line. */
export function bars({ allowedBars, deniedBars }: Result, scale: Scale): Bars {
  const unit = HEIGHT / (scale.allowed + scale.denied);
  const zero = scale.allowed * unit;
  const width = WIDTH / BARS;
  const draw = (counts: Uint32Array, direction: 1 | -1) => Array.from(counts, (count, index) => {
    if (count === 0) return "";
    const height = direction * Math.max(LEAST, count * unit);
    return `M${index * width + GAP / 2} ${zero}v${height.toFixed(2)}h${width - GAP}V${zero}z`;
  }).join("");
  const grid = marks(scale).map((_, index) => `M0 ${index * scale.step * unit}H${WIDTH}`).join("");
  return { allowed: draw(allowedBars, -1), denied: draw(deniedBars, 1), zero: `M0 ${zero}H${WIDTH}`, grid };
}

/** Draws the remaining requests as steps, from the bottom of the box. */
export function steps({ remaining, full }: Result): string {
  const width = WIDTH / POINTS;
  const unit = HEIGHT / Math.max(1, full);
  const line = Array.from(remaining, (left, index) => `V${(HEIGHT - left * unit).toFixed(2)}H${(index + 1) * width}`);
  return `M0 ${HEIGHT}${line.join("")}V${HEIGHT}z`;
}
