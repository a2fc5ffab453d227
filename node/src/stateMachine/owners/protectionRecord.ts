/** The stored form of the record of protection (protection.ts). */
import { type Bytes, type Interval, intersect, toBytes } from "../../store/bytes.ts";
import { privateKeys } from "../../store/privateKeys.ts";
import { decodeLayout, type Layout } from "./layout.ts";
import { findOwner, isTenant, type Tenant } from "./rowKinds.ts";

/** Its value is a JSON list of pairs: a service's name, and its `ServiceProtection`. */
export const protectionKey = toBytes("protection");

export type ServiceProtection = {
  readonly isPrivate: boolean;
  readonly guarded: readonly Interval[];
  /** Absent until a version of the service has led under 0.8.0 or later. */
  readonly layout?: Layout | undefined;
};

/** A guarded table with a `key` among the ordinary keys. Root cannot delete its rows, so they belong to its service. */
export type Claim = { readonly tenant: Tenant; readonly keys: Interval };

export function listClaims(stored: Bytes | null): readonly Claim[] {
  return [...decodeProtection(stored)].flatMap(([name, { guarded }]) => {
    const tenant = `services/${name}`;
    return isTenant(tenant) ? guarded.filter(isOrdinary).map((keys) => ({ tenant, keys })) : [];
  });
}

function isOrdinary(keys: Interval): boolean {
  const owner = findOwner("data", { key: keys.from, value: null }, () => null);
  return owner === "clients" && intersect(keys, privateKeys) === null;
}

export function encodeProtection(services: ReadonlyMap<string, ServiceProtection>): Bytes {
  return toBytes(JSON.stringify([...services]));
}

/** A backup without private state can be forged, and a record that cannot be read must not stop the cluster. */
export function decodeProtection(stored: Bytes | null): Map<string, ServiceProtection> {
  try {
    const pairs = JSON.parse(stored ?? "[]") as [string, ServiceProtection][];
    return new Map(
      pairs.map(([name, { isPrivate, guarded, layout }]) => [
        name,
        {
          isPrivate,
          guarded: withoutRepeats(guarded.filter(({ from }) => typeof from === "string")),
          layout: layout && decodeLayout(layout),
        },
      ]),
    );
  } catch {
    return new Map();
  }
}

export function withoutRepeats(intervals: readonly Interval[]): readonly Interval[] {
  return [...new Map(intervals.map((keys) => [`${keys.from} ${keys.to}`, keys])).values()];
}
