/** One part of `GET /summary`: the response of a service's route. */
export type Summary = {
  readonly name: string;
  /** The route's path, including the query string. */
  readonly path: string;
  /** Aggregates a list response into totals. */
  readonly aggregate?: (response: never) => unknown;
};
