// The metrics that both exporters report. Names, labels and descriptions are those of python/ratelimit/metrics.
import type { ClusterStatus } from "../stores/cluster.js";
import type { Stats } from "../limiter/options.js";
import { type Limiters, type Measured, limitersByName } from "./limiters.js";

/** A metric's values for one limiter, by the value of its own label. A metric without such a label uses `""`. */
type Values = Readonly<Record<string, number | undefined>>;

export interface Family {
  readonly name: string;
  readonly help: string;
  readonly unit: string;
  readonly type: "counter" | "gauge";
  /** The label that it has in addition to `limiter`. */
  readonly label?: string;
  /** Returns the values for the limiters of one name. */
  read(limiters: readonly Measured[]): Values | Promise<Values>;
}

export const FAMILIES: readonly Family[] = [
  {
    name: "ratelimit_decisions",
    help: "Decisions since the limiter was made, by kind.",
    unit: "{decision}",
    type: "counter",
    label: "kind",
    read: (all) => totals(all, { allowed: "allowed", denied: "denied", saturated: "saturated", exceeds_limit: "exceedsLimit" }),
  },
  {
    name: "ratelimit_degraded_decisions",
    help: "Decisions that were made without the store, by reason: it was busy or had failed.",
    unit: "{decision}",
    type: "counter",
    label: "reason",
    read: (all) => totals(all, { busy: "busy", failed: "failed" }),
  },
  {
    name: "ratelimit_identities",
    help: "Keys that the limiter holds.",
    unit: "{key}",
    type: "gauge",
    read: async (all) => ({ "": (await fullest(all))?.size }),
  },
  {
    name: "ratelimit_max_identities",
    help: "Keys that the limiter may hold. When it is full, new keys are saturated.",
    unit: "{key}",
    type: "gauge",
    read: async (all) => ({ "": (await fullest(all))?.maxIdentities }),
  },
  {
    name: "ratelimit_cluster_members",
    help: "Other members of the limiter's cluster, by state: connected or missing.",
    unit: "{member}",
    type: "gauge",
    label: "state",
    read: inCluster(({ connected, missing }) => ({ connected: connected.length, missing: missing.length })),
  },
  {
    name: "ratelimit_cluster_role",
    help: "1 for this process's role in the cluster: leader or follower. Both are 0 without a leader.",
    unit: "{process}",
    type: "gauge",
    label: "role",
    read: inCluster(({ leader, isLeader }) => ({ leader: Number(isLeader), follower: Number(leader !== undefined && !isLeader) })),
  },
];

/** Reads the current samples of a metric. */
export async function samplesOf({ label, read }: Family, limiters: Limiters): Promise<[Record<string, string>, number][]> {
  const samples: [Record<string, string>, number][] = [];
  for (const [limiter, all] of limitersByName(limiters)) {
    for (const [own, value] of Object.entries(await read(all))) {
      if (value !== undefined) samples.push([{ limiter, ...(label && { [label]: own }) }, value]);
    }
  }
  return samples;
}

function totals(limiters: readonly Measured[], fields: Record<string, keyof Stats>): Values {
  const all = limiters.map((limiter) => limiter.stats());
  const total = (field: keyof Stats) => all.reduce((sum, stats) => sum + (stats[field] ?? 0), 0);
  return Object.fromEntries(Object.entries(fields).map(([label, field]) => [label, total(field)]));
}

interface KeyCounts {
  readonly size: number;
  readonly maxIdentities: number;
}

/** Each plan has its own cap, so a sum would hide the one that is about to deny new keys. */
async function fullest(limiters: readonly Measured[]): Promise<KeyCounts | undefined> {
  const all = (await Promise.all(limiters.map(keyCountsOf))).filter((counts) => counts !== undefined);
  return all.sort((one, other) => other.size / other.maxIdentities - one.size / one.maxIdentities)[0];
}

async function keyCountsOf(limiter: Measured): Promise<KeyCounts | undefined> {
  try {
    const { size, maxIdentities } = (await limiter.keyCounts?.()) ?? limiter;
    return size === undefined || maxIdentities === undefined ? undefined : { size, maxIdentities };
  } catch {
    // The file store has failed, which `ratelimit_degraded_decisions` shows.
    return undefined;
  }
}

function inCluster(read: (status: ClusterStatus) => Values): Family["read"] {
  return (limiters) => {
    const status = limiters.map((limiter) => limiter.clusterStatus?.()).find((status) => status !== undefined);
    return status === undefined ? {} : read(status);
  };
}
