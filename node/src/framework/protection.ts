/** What the loaded services add to the record of protection (stateMachine/owners/protection.ts). */
import type { DeclaredProtection, DeclaredService } from "../stateMachine/owners/protection.ts";
import { type Interval, prefixInterval, singleKey } from "../store/bytes.ts";
import type { AnyService } from "./anyService.ts";
import { hasPrivateFields } from "./privateTables.ts";
import { fieldKey } from "./tables.ts";
import { declareLayout } from "./versions.ts";

/** The state machine's options that protect these services' keys. */
export function protectServices(services: readonly AnyService[]) {
  return {
    protection: declareProtection(services),
    guarded: services.flatMap((service) => splitKeys(service).guarded),
    unguarded: services.flatMap((service) => splitKeys(service).unguarded),
  };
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
