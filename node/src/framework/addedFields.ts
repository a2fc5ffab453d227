/**
 * Fields that the responding member adds to a successful JSON response, for clients of an earlier system that used the
 * same route. They are never stored, so they change neither the log nor what an idempotency key remembers.
 */
import type { z } from "zod";

/**
 * Keyed by route, which is either one of the service's own calls, or the node's `GET /status`, `GET /health` or `GET
 * /log`.
 */
export type AddedFieldsByRoute = Readonly<Record<string, AddedFields>>;

export type AddedFields = {
  /** Describes the fields for OpenAPI. */
  readonly schema: z.ZodObject;
  /** @param response the route's own response. Its fields take precedence over added ones of the same name. */
  compute(response: never, context: AddedFieldsContext): object | Promise<object>;
};

export type AddedFieldsContext = {
  node(): RespondingNode;
  /** When this member last heard from the leader, in ms since the Unix epoch; null if it knows no leader. */
  leaderHeardAtMs(): number | null;
  /**
   * Runs one of the service's queries on this member's own state, with the caller's permissions. It never waits for
   * another member.
   *
   * @returns null if the caller may not make the call, or this member cannot answer it now
   */
  query(route: string): Promise<unknown>;
};

/** The member that is responding. A field is null if its value is not known yet. */
export type RespondingNode = {
  readonly instanceId: string | null;
  readonly wallet: string | null;
  readonly isLeader: boolean;
  /** The wallet of the serving leader; null if there is none. */
  readonly leader: string | null;
  readonly term: number | null;
  readonly members: number | null;
  readonly quorum: number | null;
};

/** Declares added fields, and has the compiler check `compute` against the schema. */
export function addedFields<Shape extends z.ZodRawShape, Response>(
  schema: z.ZodObject<Shape>,
  compute: (
    response: Response,
    context: AddedFieldsContext,
  ) => z.output<z.ZodObject<Shape>> | Promise<z.output<z.ZodObject<Shape>>>,
): AddedFields {
  return { schema, compute };
}
