/** Reads the events of a `DeploymentBook`: a contract whose owner, such as a DAO, tells the cluster what to run. */
import { z } from "../../framework/service.ts";
import type { ChainEvent } from "../events/handlers.ts";

export type Change =
  | {
      readonly kind: "deploy";
      readonly name: string;
      /** Named by digest. */
      readonly image: string;
      readonly replicas: number;
      /** Unchecked. The event's own fields take precedence: `{ ...spec, name, image, replicas }`. */
      readonly spec: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: "scale"; readonly name: string; readonly replicas: number }
  | { readonly kind: "remove"; readonly name: string }
  /** An event that will never be valid. `name` is null if it cannot be read either. */
  | { readonly kind: "unreadable"; readonly name: string | null; readonly reason: string };

const named = z.object({ name: z.string() });
const scaled = named.extend({ replicas: z.int().min(0) });
const deployed = scaled.extend({ image: z.string(), spec: z.string().transform(parseJsonObject) });

const readers = {
  ImageDeployment: deployed.transform((event) => ({ kind: "deploy" as const, ...event })),
  ReplicasChanged: scaled.transform((event) => ({ kind: "scale" as const, ...event })),
  ImageRemoved: named.transform((event) => ({ kind: "remove" as const, ...event })),
};

/**
 * Never throws, because an event whose handler throws holds up all later ones.
 *
 * @returns null for an event that does not change what runs, such as a new owner
 */
export function parseDeploymentBookEvent({ name: event, args }: ChainEvent): Change | null {
  if (!Object.hasOwn(readers, event)) return null;
  const read = readers[event as keyof typeof readers].safeParse(args);
  if (read.success) return read.data;
  const reasons = read.error.issues.map(({ path, message }) => [...path, message].join(": "));
  const name = named.safeParse(args).data?.name ?? null;
  return { kind: "unreadable", name, reason: `${event}: ${reasons.join("; ")}` };
}

/** The contract accepts any text. */
function parseJsonObject(text: string, { addIssue }: z.RefinementCtx): Record<string, unknown> {
  if (text === "") return {};
  try {
    const found: unknown = JSON.parse(text);
    if (typeof found === "object" && found !== null && !Array.isArray(found)) return { ...found };
  } catch {
    // The issue below covers this case too.
  }
  addIssue("expected an object in JSON, or nothing");
  return z.NEVER;
}
