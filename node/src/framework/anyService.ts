/**
 * A service's declarations, as seen by the code that runs, serves or documents the service. The types for service
 * authors are in `service.ts`.
 */
import type { z } from "zod";
import type { EffectContext, Mined } from "./atMember.ts";
import type { CallOptions, EffectOptions, ReclaimOptions, ServiceOptions } from "./declarations.ts";
import type { Fields } from "./tables.ts";

/** The argument of a service's handler. Its actual type follows from the schemas that are declared with the handler. */
// biome-ignore lint/suspicious/noExplicitAny: the type differs for each declaration
type AnyContext = any;

export type AnyService = {
  readonly name: string;
  /** Set for a node's services that do not come from `SERVICES`. */
  readonly isBuiltIn?: true;
  /** Set if it handles the events of a source, which root chooses. */
  readonly usesOnEvents?: true;
  readonly options: ServiceOptions;
  readonly fields: Fields;
  readonly calls: readonly Call[];
  readonly timers: ReadonlyMap<
    string,
    { readonly schema: z.ZodType; run(context: AnyContext): void }
  >;
  readonly effects: ReadonlyMap<string, DeclaredEffect>;
  readonly reports: ReadonlyMap<
    string,
    { readonly schema: z.ZodType; run(context: AnyContext): void }
  >;
  /** The `reclaim` hooks, by the name of their table. */
  readonly reclaimers: ReadonlyMap<
    string,
    (context: AnyContext, id: string, options: ReclaimOptions) => void
  >;
  readonly daemons: ReadonlyMap<string, (memberContext: AnyContext) => Promise<void>>;
  /** Holds the function that the service has declared with `restored`, if any. */
  readonly restoring: { run: ((context: AnyContext) => readonly string[] | undefined) | null };
  /** Holds the handler for requests from other members, if the service has declared one with `answer`. */
  readonly answering: {
    run: ((request: Uint8Array, memberContext: AnyContext) => Promise<Uint8Array>) | null;
  };
};

type DeclaredEffect = {
  readonly schema: z.ZodType;
  readonly options: Partial<EffectOptions>;
  readonly run: (input: AnyContext, context: EffectContext<Mined | null>) => Promise<unknown>;
  readonly done: (context: AnyContext) => void;
};

/** One declared command, query, watch or raw route. */
export type Call = {
  readonly kind: "command" | "query" | "watch" | "raw";
  readonly route: string;
  readonly method: string;
  readonly path: string;
  readonly options: CallOptions<z.ZodType, z.ZodType>;
  /** Set if `PUBLIC_ROUTES` lists the call. It is then `open`, whatever its service has declared. */
  readonly isPublic?: true;
  readonly run: (context: AnyContext, memberContext?: AnyContext) => unknown;
};
