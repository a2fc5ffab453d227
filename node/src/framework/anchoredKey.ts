/**
 * Begins the idempotency key of an anchored command. A client that does not know that the command is anchored would give up
 * each attempt before the chain has the anchor, so other keys are refused.
 */
export const anchoredKeyPrefix = "anchored:";
