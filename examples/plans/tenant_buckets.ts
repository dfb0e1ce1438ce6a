// The buckets of tenant_buckets.py, whose comments explain them. Attach `byTenant` after your authentication.
import { shared } from "ratelimit-rs";
import { rateLimit } from "ratelimit-rs/express";

declare global {
  namespace Express {
    interface Request {
      /** Authentication sets this, or responds with a 401. */
      user: { id: string };
    }
  }
}

type Setting = { burst: number; perMinute: number };

const throttle = shared("bucket 10 + 3600/hour", { name: "throttle", store: "redis://127.0.0.1:6379" });
const FREE: Setting = { burst: 10, perMinute: 60 };
const settings = new Map<string, Setting>(); // Stands in for your database.

const bucket = ({ burst, perMinute }: Setting) => throttle.withLimits(`bucket ${burst} + ${perMinute}/minute`);

/** Saves a setting, and resets a tenant who has used more than the new burst and would be locked out for minutes. */
export async function saveSetting(tenant: string, setting: Setting): Promise<void> {
  const view = bucket(setting); // Throws if the setting does not fit.
  const [usage] = await view.usage(tenant); // Rejects if the store is down.
  settings.set(tenant, setting);
  if (usage && usage.used > setting.burst && !usage.blocked) await view.reset(tenant);
}

export const byTenant = rateLimit((request) => bucket(settings.get(request.user.id) ?? FREE), {
  key: (request) => request.user.id,
});
