/** The kinds of bad releases. `badRelease.ts` says what each does. */
export const defects = [
  "hangs as leader",
  "hangs at once",
  "crashes at the start",
  "crashes again and again",
  "has a failing daemon",
] as const;

export type BadRelease = {
  readonly version: string;
  readonly defect: (typeof defects)[number];
  /** Decides when the nodes crash. It changes with each step. */
  seed: number;
};
