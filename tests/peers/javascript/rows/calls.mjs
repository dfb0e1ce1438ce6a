// The calls that both sides of a row get. Each function here returns one that takes a side and its clock, and resolves to
// the figures to compare.

export const SECOND_MS = 1000;
export const MINUTE_MS = 60 * SECOND_MS;
export const HOUR_MS = 60 * MINUTE_MS;
const MAX_STEPS = 5000;

/** For a function that tells whether a call is allowed: counts the allowed ones. */
export const allowedOf =
  (count, gapMs = 0) =>
  async (isAllowed, clock) => {
    let allowed = 0;
    for (let index = 0; index < count; index++) {
      if (await isAllowed()) allowed += 1;
      clock.tick(gapMs);
    }
    return allowed;
  };

/** For the same: makes the calls of `first`, and then retries once a step. Counts the steps until a call is allowed. */
export const stepsDenied = (first, stepMs) => async (isAllowed, clock) => {
  await first(isAllowed, clock);
  let steps = 0;
  while (steps < MAX_STEPS && !(await isAllowed())) {
    clock.tick(stepMs);
    steps += 1;
  }
  return steps;
};

/** For `{ isAllowed, punish }`: makes some calls, punishes the key, and counts the steps until a call is allowed. */
export const stepsPunished =
  (count, stepMs) =>
  async ({ isAllowed, punish }, clock) => {
    await allowedOf(count)(isAllowed, clock);
    return stepsDenied(punish, stepMs)(isAllowed, clock);
  };

/** For a login, which resolves to "welcome", "wrong" or "denied": guesses, and then sends the right password. */
export const guesses = (count, gapMs) => async (logIn, clock) => {
  const checked = await allowedOf(count, gapMs)(async () => (await logIn({ isRight: false })) === "wrong", clock);
  return { checked, rightPassword: await logIn({ isRight: true }) };
};

/** For a login: guesses, and then counts the minutes until the right password is accepted. */
export const minutesLockedOut = (count) => (logIn, clock) => {
  const isWelcome = async () => (await logIn({ isRight: true })) === "welcome";
  return stepsDenied(() => guesses(count, 0)(logIn, clock), MINUTE_MS)(isWelcome, clock);
};

/** For a function that runs a job now, later or never: submits jobs at once, and counts those started by each time. */
export const startedOf = (count, timesMs) => async (submit, clock) => {
  let started = 0;
  async function job() {
    started += 1;
  }
  // A denial or a full queue may reject.
  for (let index = 0; index < count; index++) submit(job, index).catch(() => {});
  const startMs = clock.now;
  const figures = [];
  for (const timeMs of timesMs) {
    await clock.tickAsync(startMs + timeMs - clock.now);
    figures.push(started);
  }
  return figures;
};

/**
 * For `{ add, onIdle }`: crawls a tree of 40 pages, where each job adds the jobs for its links. Nine of the pages also
 * link to a broken one, whose job rejects before its siblings end. Returns the counts at the time that `onIdle` resolves.
 */
export async function crawl({ add, onIdle }, clock) {
  const counts = { pages: 0, errors: 0, unhandledRejections: 0 };
  const onError = () => counts.errors++;
  const onUnhandled = () => counts.unhandledRejections++;
  async function visit(depth) {
    await new Promise((resolve) => setTimeout(resolve, 10));
    counts.pages += 1;
    if (depth === 3) return;
    if (depth === 2) add(() => Promise.reject(new Error("broken link")), onError);
    for (let link = 0; link < 3; link++) add(() => visit(depth + 1), onError);
  }
  process.on("unhandledRejection", onUnhandled);
  try {
    add(() => visit(0), onError);
    let countsWhenIdle;
    // Neither of two waiters may return early.
    Promise.race([onIdle(), onIdle()]).then(() => {
      countsWhenIdle = { ...counts };
    });
    await clock.tickAsync(MINUTE_MS);
    return countsWhenIdle;
  } finally {
    process.off("unhandledRejection", onUnhandled);
  }
}
