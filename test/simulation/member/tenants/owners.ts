/** The tenants, and their roles in the contract. */
import type { WorkloadRole } from "../../../../node/src/runtime/ports.ts";

export const quotaBytes = 1_048_576;

export const modestApp = nameApp("a");
export const greedyApp = nameApp("b");
/** It has no private keys. Root decides whether its role may call the vault. */
const customer = nameApp("c").user;
export const customerRole = "customer";

export const vaultUser = { user: customer, owner: "services/vault" };
export const shopUser = { user: customer, owner: "services/shop" };
export const catalogUser = { user: customer, owner: "services/catalog" };
export const stranger = { user: null, owner: "anonymous" };
export const ordinaryClient = { user: "root", owner: "clients" };

export const workloads: readonly WorkloadRole[] = [
  { user: modestApp.user, role: "private" },
  { user: greedyApp.user, role: "private" },
  { user: customer, role: customerRole },
];

function nameApp(digit: string) {
  const owner = `apps/${digit.repeat(40)}`;
  return {
    user: `${digit.repeat(40)}/${digit.repeat(64)}`,
    owner,
    prefix: `dstack-cluster/.private/${owner}/`,
  };
}

/** @param prefix ends with a slash */
export function keysUnder(prefix: string) {
  return { key: prefix, range_end: `${prefix.slice(0, -1)}0` };
}
