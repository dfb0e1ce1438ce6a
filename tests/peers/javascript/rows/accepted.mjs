// The accepted differences of table.mjs. Each takes the exact figures of the peer and of the port.

const difference = (reason) => (peer, port) => ({ peer, port, reason });

export const oneGuessFewer = difference(
  "Stricter: the peer's login denies only once a failure has exceeded the limit, so it checks one more password.",
);

export const getNeverDenies = difference(
  "Looser, and the guide warns of this port: a denial is not counted, so the count never exceeds the limit.",
);

export const pacedGuesser = difference(
  "Looser, as the guide says: with the block as the window, a client that stays within the rate is never locked out.",
);

export const blockKeepsCounter = difference(
  "Stricter, as the guide says: the end of a block does not reset the counter, so a longer window still denies.",
);

export const evenGaps = difference(
  "A bucket keeps even gaps, and serves the call that is due just at its timeout. The peer delays the calls of a " +
    "burst by at most half of its window.",
);

export const smoothRefill = difference(
  "Looser by less than one refill: as the guide says, we refill one permit at a time, and Upstash once an interval.",
);
