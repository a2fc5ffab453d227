/** The advice in a provider's plan that keeps a later repair short. */

import {
  findCrowdedGateways,
  formatDeployCommand,
  judgeImage,
  offerSpareMachines,
  type ReadinessQuery,
} from "../cvms/readiness.ts";
import { findVoteContracts } from "../transactions/votes.ts";
import { countOtherSeats } from "./provisionHolders.ts";
import type { ProvisionPlan } from "./provisionPlan.ts";

export function listPlanWarnings(plan: ProvisionPlan): readonly string[] {
  const image = judgeImage(toQuery(plan));
  const gateways = findCrowdedGateways(listSites(plan), countOtherSeats(plan)).filter(
    ({ remedy }) => remedy !== null,
  );
  const warnings = [
    ...plan.chain.warnings,
    ...gateways.map(({ found, remedy }) => `${found}; ${remedy}`),
  ];
  return image.result === "refused" ? [...warnings, `${image.found}; ${image.remedy}`] : warnings;
}

/** @returns a paragraph, or nothing */
export function formatSpareOffer(plan: ProvisionPlan): readonly string[] {
  const lines = isHandingOver(plan) ? offerSpareMachines(toQuery(plan)) : [];
  return lines.length === 0 ? [] : ["", ...lines];
}

/** Whether an owner with a delay has yet to take over the contract. */
export function isHandingOver({ run, chain: { deployment, owner } }: ProvisionPlan): boolean {
  const next = findVoteContracts(deployment)?.timelock ?? deployment.contracts.timelock;
  return next !== undefined && next !== owner && run.recovery === undefined;
}

function listSites({ existing, placements }: ProvisionPlan) {
  return [
    ...existing.map(({ name, cvm, variables: { GATEWAY_DOMAIN: gateway } }) => ({
      name,
      gateway,
      machine: cvm.machine,
    })),
    ...placements.map(({ member, machine: { name, gateway, isGatewayGuessed } }) => ({
      name: member,
      gateway: isGatewayGuessed ? undefined : gateway.split(":")[0],
      machine: name,
    })),
  ];
}

function toQuery({ run, rollout, chain: { deployment, allowed } }: ProvisionPlan): ReadinessQuery {
  const command = formatDeployCommand(run.options.dir, deployment);
  return { deployment, allowed, machines: rollout.machines, command };
}
