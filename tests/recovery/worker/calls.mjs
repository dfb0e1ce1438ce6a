// What the workers for Node.js and workerd have in common.

/** Returns a function that makes one call, and resolves to its report without the tag. No key reaches the limits. */
export function openCaller({ shared, concurrency, onWarning, RateLimited }, store, settings) {
  onWarning(() => {});
  const options = { name: "recovery", store, onStoreError: settings.on_store_error };
  const isRateLimit = settings.job_ms === null;
  const limiter = isRateLimit ? shared("1000000/hour", options) : concurrency(1000, options);

  async function runJob(key) {
    try {
      const lease = await limiter.hold(key);
      await new Promise((resolve) => setTimeout(resolve, settings.job_ms));
      await lease.release();
      return lease.decision;
    } catch (error) {
      if (error instanceof RateLimited) return error.decision;
      throw error;
    }
  }

  return async (key) => {
    const startedMs = Date.now();
    const { degraded, decidedBy, allowed } = await (isRateLimit ? limiter.check(key) : runJob(key));
    return `${startedMs} ${degraded ? decidedBy : "store"} ${allowed}`;
  };
}
