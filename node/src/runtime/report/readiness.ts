import type { Health } from "../api/status.ts";

/**
 * The part of a node's health that decides whether clients should use it. It ignores daemons: a fault in a service
 * often hits all members at once, and load balancers must not drop them all while the store works.
 */
export function toReadiness(health: Health): Health {
  return !health.ok && health.isReady === true ? { ok: true } : health;
}
