/** The strategies by which an operator wants jobs and containers to be placed. */
import { value, z } from "../../framework/service.ts";
import type { Single } from "../../framework/tables.ts";
import type { Strategy } from "./plan.ts";

export const strategy = z.enum(["spread", "binpack", "trust", "cost", "pareto"]);

/** null: no operator has chosen one. */
export const choices = z.object({ jobs: strategy.nullable(), containers: strategy.nullable() });
type Choices = z.output<typeof choices>;

export const strategies = value(choices, { key: "dstack-cluster/jobs/strategies" });

export type WithStrategies = { readonly strategies: Single<Choices> };

export function readStrategyChoices({ strategies: chosen }: WithStrategies): Choices {
  return chosen.get() ?? { jobs: null, containers: null };
}

/** undefined until an operator chooses one. */
export function findStrategy(
  tables: WithStrategies,
  workloadKind: keyof Choices,
): Strategy | undefined {
  return readStrategyChoices(tables)[workloadKind] ?? undefined;
}
