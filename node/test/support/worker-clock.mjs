// Takes control of a worker's clocks. A pending call reads them at each heartbeat, so it needs no fake timer.
let offsetMs = 0;

for (const clock of [Date, performance]) {
  const read = clock.now.bind(clock);
  clock.now = () => read() + offsetMs;
}

export function advanceClocks(ms) {
  offsetMs += ms;
}

export function stopClocks() {
  for (const clock of [Date, performance]) {
    const nowMs = clock.now();
    clock.now = () => nowMs;
  }
}
