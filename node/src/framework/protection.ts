/** What the loaded services add to the record of protection (stateMachine/owners/protection.ts). */
import type { DeclaredProtection, DeclaredService } from "../stateMachine/owners/protection.ts";
import { toServiceKeys } from "../stateMachine/owners/rowKinds.ts";
import { type Interval, prefixInterval, singleKey, subtract } from "../store/bytes.ts";
import type { AnyService } from "./anyService.ts";
import { hasPrivateFields } from "./privateTables.ts";
import { fieldKey } from "./tables.ts";
import { declareLayout } from "./versions.ts";

/** The state machine's options that protect these services' keys. */
export function protectServices(services: readonly AnyService[]) {
  const unguarded = services.flatMap((service) => splitKeys(service).unguarded);
  const guarded = services.flatMap((service): readonly Interval[] => {
    const declared = splitKeys(service).guarded;
    if (declared.length === 0) return [];
    // Otherwise root could plant rows for a table that a later version declares.
    const undeclared = unguarded.reduce(
      (parts, open) => parts.flatMap((part) => subtract(part, open)),
      [toServiceKeys(service.name)],
    );
    return [...declared, ...undeclared];
  });
  return { protection: declareProtection(services), guarded, unguarded };
}

export function declareProtection(services: readonly AnyService[]): DeclaredProtection {
  const unprotected = { isPrivate: false, guarded: [], unguarded: [] };
  // A stand-in guards more keys than the services would, so its guards must not outlast it.
  const absent = services.flatMap(({ options }) => options.standsInFor ?? []);
  const loaded = services.filter(({ options }) => options.standsInFor === undefined);
  return new Map<string, DeclaredService>([
    ...absent.map((name) => [name, unprotected] as const),
    ...loaded.map(
      (service) =>
        [
          service.name,
          {
            isPrivate: hasPrivateFields(service),
            ...splitKeys(service),
            layout: declareLayout(service),
          },
        ] as const,
    ),
  ]);
}

/** The keys of the fields that are not private. */
function splitKeys(service: AnyService): Record<"guarded" | "unguarded", readonly Interval[]> {
  const guarded: Interval[] = [];
  const unguarded: Interval[] = [];
  for (const [field, declared] of Object.entries(service.fields)) {
    if (declared.options.private === true) continue;
    const key = fieldKey(service.name, field, declared);
    const isGuarded = declared.options.guarded !== false || hasPrivateFields(service);
    (isGuarded ? guarded : unguarded).push(
      declared.kind === "table" ? prefixInterval(key) : singleKey(key),
    );
  }
  return { guarded, unguarded };
}
