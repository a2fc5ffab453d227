/** Checks whether effects of services keep failing. Only the leader runs effects, so only its report lists any. */
import { z } from "zod";
import { createNodeClient } from "../verify/node.ts";
import { type Diagnosis, doubtful, failure, healthy } from "./diagnosis.ts";

const groupSchema = z.object({
  service: z.string(),
  effect: z.string(),
  reason: z.string(),
  count: z.number(),
  ageMs: z.number(),
});
/** Members of earlier releases lack the field. */
const healthSchema = z.object({ failingEffects: z.array(groupSchema).nullish() });
const reportSchema = z.object({
  effects: z.array(
    z.object({ service: z.string(), name: z.string(), lastError: z.string().nullable() }),
  ),
});

type Group = z.infer<typeof groupSchema>;

/** Younger effects get only a warning. This is also the limit of the alert EffectFailing. */
const ageMsMax = 300_000;

const reasons: Readonly<Record<string, string>> = {
  funds: "the service's wallet lacks funds",
  unmined: "a transaction is not mined",
  held: "a transaction is held, because it may have been sent before the recovery",
};

export async function checkEffects(
  members: readonly { readonly member: { readonly endpoint: string } }[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const checks = members.map(async ({ member: { endpoint } }) => {
    const client = createNodeClient(endpoint, timeoutMs);
    const health = await client.fetchJson(healthSchema, "/health?verbose");
    const groups = health.kind === "none" ? null : health.value.failingEffects;
    if (groups == null) return [];
    if (groups.length === 0) return [healthy("effects", "no effect of a service is failing")];
    // With permissions on, only root may read the errors.
    const report = await client.fetchJson(reportSchema, "/@cluster/effects");
    const effects = report.kind === "none" ? [] : report.value.effects;
    return groups.map((group) => {
      const own = effects.filter(
        ({ service, name }) => service === group.service && name === group.effect,
      );
      const isOnlyGroup = groups.every(
        (other) =>
          other === group || other.service !== group.service || other.effect !== group.effect,
      );
      return diagnoseGroup(group, isOnlyGroup ? own[0]?.lastError : null);
    });
  });
  return (await Promise.all(checks)).flat();
}

function diagnoseGroup(
  { service, effect, reason, count, ageMs }: Group,
  lastError: string | null | undefined,
): Diagnosis {
  const cause = lastError ?? reasons[reason] ?? "it throws an error";
  const found = `${count} failing, the oldest started ${Math.round(ageMs / 1_000)} s ago: ${cause}`;
  const remedy = "`dstack-cluster effects` lists their errors and the services' wallets";
  return (ageMs > ageMsMax ? failure : doubtful)(`${service}: effect ${effect}`, found, remedy);
}
