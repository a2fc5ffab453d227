/** Reads the events of a `DeploymentBook`: a contract whose owner, such as a DAO, tells the cluster what to run. */
import { z } from "../../framework/service.ts";
import type { ChainEvent } from "../../services/events/handlers.ts";

export type Change =
  | {
      readonly kind: "deploy";
      readonly name: string;
      /** An image reference with a digest. */
      readonly image: string;
      readonly replicas: number;
      /** Unchecked. The event's own fields take precedence: `{ ...spec, name, image, replicas }`. */
      readonly spec: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: "scale"; readonly name: string; readonly replicas: number }
  | { readonly kind: "remove"; readonly name: string }
  /** An event that will never be valid. `name` is null if the deployment's name cannot be parsed either. */
  | { readonly kind: "unreadable"; readonly name: string | null; readonly reason: string };

const removalSchema = z.object({ name: z.string() });
const scaleSchema = removalSchema.extend({ replicas: z.int().min(0) });
const deploySchema = scaleSchema.extend({
  image: z.string(),
  spec: z.string().transform(parseJsonObject),
});

const eventSchemas = {
  ImageDeployment: deploySchema.transform((event) => ({ kind: "deploy" as const, ...event })),
  ReplicasChanged: scaleSchema.transform((event) => ({ kind: "scale" as const, ...event })),
  ImageRemoved: removalSchema.transform((event) => ({ kind: "remove" as const, ...event })),
};

/**
 * Never throws, because an event whose handler throws blocks all later events.
 *
 * @returns null for an event that does not affect deployments, such as a change of owner
 */
export function parseDeploymentBookEvent({ name: event, args }: ChainEvent): Change | null {
  if (!Object.hasOwn(eventSchemas, event)) return null;
  const parsed = eventSchemas[event as keyof typeof eventSchemas].safeParse(args);
  if (parsed.success) return parsed.data;
  const reasons = parsed.error.issues.map(({ path, message }) => [...path, message].join(": "));
  const name = removalSchema.safeParse(args).data?.name ?? null;
  return { kind: "unreadable", name, reason: `${event}: ${reasons.join("; ")}` };
}

/** The contract accepts any string as a spec, so it has to be validated here. */
function parseJsonObject(text: string, { addIssue }: z.RefinementCtx): Record<string, unknown> {
  if (text === "") return {};
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === "object" && value !== null && !Array.isArray(value)) return { ...value };
  } catch {
    // The issue below covers this case too.
  }
  addIssue("expected an object in JSON, or nothing");
  return z.NEVER;
}
