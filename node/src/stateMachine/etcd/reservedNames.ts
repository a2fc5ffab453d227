/** Names of users and roles that have a fixed meaning. The sidecar loads this file, so it does not import the store. */

/** A workload has private keys if the contract grants it this role. A grant by root does not count. */
export const privateRole = "private";

/**
 * The user for programs that run next to the nodes, in the members' own CVMs. Its name contains no compose hash, so it
 * stays the same across releases. It exists in every store, and may read and write the keys that begin with
 * `ownAppPrefix`.
 */
export const ownApp = "members/app";
export const ownAppPrefix = `/${ownApp}/`;

/** The contract lists a permit as a role of this workload, which cannot exist. */
export const permitHolder = `${"0".repeat(40)}/${"0".repeat(64)}`;
