/** The refusal of a feature that some members do not support yet. The node and the services share it. */

export type MembersBehindFault = {
  readonly code: "members.behind";
  /** The members' names. */
  readonly members: readonly string[];
};

/** @param feature the subject of the sentence, such as "a restore" */
export function describeMembersBehind(feature: string, members: readonly string[]): string {
  const remedy = members.length === 1 ? "that member is" : "those members are";
  return `${feature} is not supported by ${members.join(", ")}: try again once ${remedy} upgraded and running`;
}
