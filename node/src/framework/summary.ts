/** One part of `GET /summary`: the answer of a service's route. */
export type Summary = {
  readonly name: string;
  /** With its query. */
  readonly path: string;
  /** Turns a list into figures. */
  readonly sum?: (answer: never) => unknown;
};
