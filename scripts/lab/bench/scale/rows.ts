/** The rows of the table that `bench --scale` prints, with their goals. */
import { memoryLimitBytes, type Part, type Sizes } from "./plan.ts";

/** A bound for this cluster's figure, or for its ratio to etcd's. */
export type Goal = {
  readonly of: "figure" | "ratio";
  readonly is: "below" | "at most" | "at least";
  readonly bound: number;
};

export type RowDefinition = {
  readonly part: Part;
  readonly label: string;
  /** Digits after the decimal point. */
  readonly digits: number;
  /** null: the row is there for information. */
  readonly goal: Goal | null;
};

export type RowId = keyof ReturnType<typeof defineRows>;

const ratio = (is: Goal["is"], bound: number): Goal => ({ of: "ratio", is, bound });
const faster = ratio("below", 1);

function row(part: Part, label: string, digits: number, goal: Goal | null = null): RowDefinition {
  return { part, label, digits, goal };
}

export function defineRows(sizes: Sizes) {
  const allKeys: Goal = { of: "figure", is: "at least", bound: sizes.large.keys };
  const idle: Goal = { of: "figure", is: "below", bound: 3 };
  return {
    "values.memory": row("values", "memory after a restart, MiB", 0, ratio("at most", 1.2)),
    "values.peak": row("values", "peak memory, MiB", 0, ratio("at most", 0.5)),
    "values.restart": row("values", "restart, s", 1, faster),
    "values.restartCpu": row("values", "restart, processor s", 1, faster),
    "values.join": row("values", "a new member, s", 1, faster),
    "values.joinCpu": row("values", "a new member, processor s", 1, faster),
    "keys.memory": row("keys", "memory after a restart, MiB", 0, ratio("at most", 2)),
    "keys.peak": row("keys", "peak memory, MiB", 0),
    "keys.restart": row("keys", "restart, s", 1, faster),
    "keys.restartCpu": row("keys", "restart, processor s", 1, faster),
    "keys.join": row("keys", "a new member, s", 1, faster),
    "keys.joinCpu": row("keys", "a new member, processor s", 1, faster),
    "keys.list": row("keys", "a paged list, s", 2, ratio("at most", 0.1)),
    "watchers.put": row("watchers", "a put, processor µs", 0, ratio("at most", 1)),
    "leases.idle": row("leases", "the busiest member, % of a core", 1, idle),
    "puts.64": row("puts", "64 connections, puts/s", 0, ratio("at least", 1.5)),
    "puts.256": row("puts", "256 connections, puts/s", 0, ratio("at least", 1.5)),
    "large.overwrites": row("large", "overwrites/s", 0),
    "large.failover": row("large", "a killed leader is replaced, s", 1),
    "large.restart": row("large", "its restart, s", 1),
    "large.join": row("large", "a new member, s", 1),
    "large.peak": row("large", "peak memory, MiB", 0),
    "large.verified": row("large", "values verified after all that", 0, allKeys),
    "backup.seconds": row("backup", "backup, s", 0),
    "backup.size": row("backup", "the encrypted file, MB", 0),
    "backup.peak": row("backup", "a member's peak memory during the backup, MiB", 0),
    "backup.restoreSeconds": row("backup", "check and restore, s", 0),
    "backup.restorePeak": row("backup", "a member's peak memory during the restore, MiB", 0),
    "backup.verified": row("backup", "values verified after the restore", 0, allKeys),
  };
}

export function describePart(part: Part, sizes: Sizes): string {
  switch (part) {
    case "values":
    case "keys":
      return `${formatNumber(sizes[part].keys)} keys of ${formatNumber(sizes[part].valueBytes)} bytes`;
    case "watchers":
      return `${formatNumber(sizes.watchers)} watchers on other keys`;
    case "leases":
      return `${formatNumber(sizes.leases)} idle leases`;
    case "puts":
      return "100 bytes each, at the leader";
    case "large":
    case "backup": {
      const { keys, valueBytes, overwrites } = sizes.large;
      const limit = `${memoryLimitBytes / 1_024 ** 3} GiB a member`;
      return `${formatNumber(keys)} keys of ${formatNumber(valueBytes)} bytes, ${formatNumber(overwrites)} overwrites, ${limit}`;
    }
    default:
      return part satisfies never;
  }
}

export function formatNumber(value: number, digits = 0): string {
  return value.toLocaleString("en-US", {
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  });
}
