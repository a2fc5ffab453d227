/** The derivation paths of the secrets of `connect --secret`. None of the node's own keys has a path below `members-app/`. */

export const appSecretNamePattern = /^[a-z][a-z0-9_-]{0,62}$/;

/** Databases store their passwords, so this path must never change. */
export const appSecretPath = (name: string): string => `members-app/secret/${name}`;

/** The secret at this path shows the node that a caller runs in a CVM of the members' app. */
export const ticketPath = "members-app/ticket";
