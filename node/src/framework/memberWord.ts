/**
 * The message that a member's wallet signs for a service (EIP-191). The prefix distinguishes it from every other
 * message that this wallet signs.
 */
export const memberWord = (service: string, text: string): string =>
  `Said by a member of the cluster, for its service ${service}:\n${text}`;
