/** The phases of a proposal, in words. */

/** In the order of the governor's state enum. "carried" means that the vote has passed. */
export const phases = [
  ...["not open yet", "open", "canceled", "defeated"],
  ...["carried", "queued", "expired", "executed"],
] as const;

export type Phase = (typeof phases)[number];
