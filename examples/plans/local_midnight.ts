// The daily quota of local_midnight.py, whose comments explain it.
import { shared } from "ratelimit-rs";

const exportQuota = shared("sliding 10/25h by hour", { name: "exports", store: "redis://127.0.0.1:6379" });

/** Take the time zone from the customer's account. A client that can choose it can also choose another date. */
export async function mayExport(customer: string, timeZone: string): Promise<boolean> {
  const today = new Date().toLocaleDateString("sv-SE", { timeZone }); // 2027-10-31
  return (await exportQuota.check([customer, today])).allowed;
}
