/** Every rule that can be switched off. The sections are those of protocol.md. */
import { anchorRules } from "./anchors.ts";
import { beginningRules } from "./beginnings.ts";
import { channelRules } from "./channels.ts";
import { coldStartRules } from "./coldStarts.ts";
import { declaredRecoveryRules } from "./declaredRecoveries.ts";
import { electionRules } from "./elections.ts";
import { memberRules } from "./members.ts";
import { recoveryRules } from "./recovery.ts";
import { replicationRules } from "./replication.ts";
import type { Rule } from "./rule.ts";
import { standstillRules } from "./standstills.ts";
import { suspensionRules } from "./suspensions.ts";
import { takeoverRules } from "./takeover.ts";

export const rules: readonly Rule[] = [
  ...beginningRules,
  ...takeoverRules,
  ...replicationRules,
  ...recoveryRules,
  ...coldStartRules,
  ...suspensionRules,
  ...memberRules,
  ...electionRules,
  ...channelRules,
  ...standstillRules,
  ...declaredRecoveryRules,
  ...anchorRules,
];

/** @throws Error if there is no rule of that name */
export function findRule(name: string): Rule {
  const rule = rules.find((each) => each.name === name);
  if (rule === undefined) throw new Error(`expected the name of a rule, got "${name}"`);
  return rule;
}
