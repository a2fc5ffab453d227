/** One part of `GET /summary`: the response of a service's route. */
export type Summary = {
  readonly name: string;
  /** With its query. */
  readonly path: string;
  /** Turns a list into figures. */
  readonly sum?: (response: never) => unknown;
};
