// The quota of billing_day.py, whose comments explain it. Once a year, in the period in which the clocks go back, it
// forgets the first hour's usage.
//
// In docs/guides/plans.md, attach `byBillingDay` in place of the quota's middleware, and give each customer a
// `billingDay` and a `timeZone`. The usage endpoint gets its view from `quotaOf`.
/// <reference lib="esnext.temporal" />
import { type SharedLimiter, shared } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/express";

type Customer = { id: string; perMonth: number; billingDay: number; timeZone: string };

// Leave this out if your program already declares `user`.
declare global {
  namespace Express {
    interface Request {
      /** Authentication sets this, or responds with a 401. */
      user: Customer;
    }
  }
}

const store = "redis://127.0.0.1:6379";

/** Returns the next billing date. In a month that is too short, `with` chooses the last day. */
function periodEnd({ billingDay, timeZone }: Customer): Temporal.PlainDate {
  const today = Temporal.Instant.fromEpochMilliseconds(Date.now()).toZonedDateTimeISO(timeZone).toPlainDate();
  const end = today.with({ day: billingDay });
  return end.day > today.day ? end : today.add({ months: 1 }).with({ day: billingDay });
}

/** Returns the UTC offset whose midnight starts a date, such as "-08:00". */
function offsetAtStart(date: Temporal.PlainDate, timeZone: string): string {
  const start = date.toZonedDateTime(timeZone);
  // Where the clocks skip midnight, as in Santiago, the day starts at midnight of the earlier offset.
  return start.hour === 0 ? start.offset : start.subtract({ seconds: 1 }).offset;
}

/** Returns the view for a customer's current period. Call it for each request, because `shared` is only a lookup. */
export function quotaOf(customer: Customer): SharedLimiter {
  const offset = offsetAtStart(periodEnd(customer), customer.timeZone);
  const window = `month from day ${customer.billingDay} in UTC${offset}`;
  // Editing this policy string resets the counters, so the customer's number comes from a view.
  const quota = shared(`1000/${window}`, { name: `quota-${customer.billingDay}${offset}`, store });
  return quota.withLimits(`${customer.perMonth}/${window}`);
}

export const byBillingDay = rateLimit((request) => quotaOf(request.user), {
  key: (request) => request.user.id,
  names: ["quota"],
});
