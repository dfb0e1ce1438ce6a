/** Clocks for shared limiters. Released lines stay as they are. */
import { ManualClock, shared } from "ratelimit-rs";

for (const clock of [new ManualClock(5), () => 5]) {
  const { atMs } = await shared("9/day", { name: "clocks", store: "memory://", clock }).check("ada");
  if (atMs !== 5) throw new Error(`the time is ${atMs}`);
}
