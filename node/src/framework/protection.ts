/** What the loaded services add to the record of protection (stateMachine/owners/protection.ts). */
import type { DeclaredProtection } from "../stateMachine/owners/protection.ts";
import { type Interval, prefixInterval, singleKey } from "../store/bytes.ts";
import type { AnyService } from "./anyService.ts";
import { hasPrivateFields } from "./privateTables.ts";
import { type FieldOptions, fieldKey } from "./tables.ts";

export function declareProtection(services: readonly AnyService[]): DeclaredProtection {
  const unprotected = { isPrivate: false, guarded: [], unguarded: [] };
  // A stand-in guards more keys than the services would, so its guards must not outlast it.
  const absent = services.flatMap(({ options }) => options.standsInFor ?? []);
  const loaded = services.filter(({ options }) => options.standsInFor === undefined);
  return new Map([
    ...absent.map((name) => [name, unprotected] as const),
    ...loaded.map((service) => {
      const isPrivate = hasPrivateFields(service);
      const guarded = listKeys(service, (options) => isPrivate || options.guarded === true);
      const unguarded = listKeys(service, (options) => options.guarded === false);
      return [service.name, { isPrivate, guarded, unguarded }] as const;
    }),
  ]);
}

function listKeys(
  { name, fields }: AnyService,
  isSelected: (options: FieldOptions) => boolean,
): readonly Interval[] {
  return Object.entries(fields).flatMap(([field, declared]) => {
    if (declared.options.private === true || !isSelected(declared.options)) return [];
    const key = fieldKey(name, field, declared);
    return declared.kind === "table" ? prefixInterval(key) : singleKey(key);
  });
}
