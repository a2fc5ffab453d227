/** The phases of a proposal, in words. */

/** In the governor's order. */
export const phases = [
  ...["not open yet", "open", "canceled", "defeated"],
  ...["carried", "queued", "expired", "executed"],
] as const;

export type Phase = (typeof phases)[number];
