/** Checks whether services keep failing. Only the leader lists effects and timers, but any member lists exceptions. */
import { z } from "zod";
import { type Diagnosis, doubtful, failure, healthy } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";

const groupSchema = z.object({
  service: z.string(),
  effect: z.string(),
  reason: z.string(),
  count: z.number(),
  ageMs: z.number(),
});
const failureSchema = groupSchema.omit({ effect: true }).extend({ what: z.string() });
const healthSchema = z.object({
  failingEffects: z.array(groupSchema).nullable(),
  serviceFailures: z.array(failureSchema),
});
const reportSchema = z.object({
  effects: z.array(
    z.object({ service: z.string(), name: z.string(), lastError: z.string().nullable() }),
  ),
});

type Group = z.infer<typeof groupSchema>;
type ServiceFailure = z.infer<typeof failureSchema>;

/** Younger effects and timers get only a warning. This is also the limit of the alert EffectFailing. */
const ageMsMax = 300_000;

const reasons: Readonly<Record<string, string>> = {
  anchor: "it waits for an anchor",
  done: "it has succeeded, but its `done` is refused or throws",
  funds: "the service's wallet lacks funds",
  unmined: "a transaction is not mined",
  held: "it is held after a rollback, or in a drill",
  undeclared: "the leader's version of the service does not declare it",
  unloaded: "the leader does not run the service",
};

/** The ways in which the leader's version of a service may not fit the stored data. */
const mismatches: Readonly<
  Record<string, { diagnose: typeof failure; found: string; remedy: string }>
> = {
  "not-private": {
    diagnose: failure,
    found:
      "they are refused, because the service has private state, and this version has no private table",
    remedy: "ship a version that declares one of its private tables",
  },
  due: {
    diagnose: failure,
    found:
      "it has become private, and the service's commands are refused until its rows can be moved",
    remedy:
      "upgrade the remaining members, or go back; the leader's log says what the move waits for",
  },
  moving: {
    diagnose: doubtful,
    found:
      "its rows are being moved into private state, and the service's calls are refused meanwhile",
    remedy: "run `doctor` again in a minute",
  },
  stranded: {
    diagnose: failure,
    found:
      "the service's calls are refused, because this version looks for the rows under another key",
    remedy: "ship a version that declares `key` and `private` as before",
  },
  foreign: {
    diagnose: failure,
    found: "the service's calls are refused, because it had rows before the service declared it",
    remedy:
      "go back and delete the rows, or accept them with a version that declares it with `guarded: false`",
  },
  "left-behind": {
    diagnose: doubtful,
    found: "it is private, but an earlier release has left its old rows where root can read them",
    remedy:
      "replace the secrets in them, and delete the rows as docs/operate/upgrade.md#rows-that-a-private-table-has-left-behind describes",
  },
};

export async function checkEffects(
  members: readonly { readonly name: string; readonly member: { readonly endpoint: string } }[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const checks = members.map(async ({ name: memberName, member: { endpoint } }) => {
    const client = createNodeClient(endpoint, timeoutMs);
    const health = await client.fetchJson(healthSchema, "/health?verbose");
    if (health.kind === "none") return [];
    const groups = health.value.failingEffects;
    const others = health.value.serviceFailures.map((each) => diagnoseFailure(memberName, each));
    if (groups === null) return others;
    if (groups.length === 0)
      return [healthy("effects", "no effect of a service is failing"), ...others];
    // With permissions on, only root may read the errors.
    const report = await client.fetchJson(reportSchema, "/@cluster/effects");
    const effects = report.kind === "none" ? [] : report.value.effects;
    const diagnoses = groups.map((group) => {
      const own = effects.filter(
        ({ service, name }) => service === group.service && name === group.effect,
      );
      const isOnlyGroup = groups.every(
        (other) =>
          other === group || other.service !== group.service || other.effect !== group.effect,
      );
      return diagnoseGroup(group, isOnlyGroup ? own[0]?.lastError : null);
    });
    return [...diagnoses, ...others];
  });
  return (await Promise.all(checks)).flat();
}

function diagnoseGroup(group: Group, lastError: string | null | undefined): Diagnosis {
  const remedy =
    "`dstack-cluster effects` lists their errors and the services' wallets; on a deployed cluster, run it through `connect` with `--url URL --user root`";
  return diagnosePending(
    "effects",
    { ...group, what: `effect ${group.effect}` },
    remedy,
    lastError,
  );
}

function diagnoseFailure(memberName: string, found: ServiceFailure): Diagnosis {
  const { service, what, reason, count, ageMs } = found;
  const remedy = `\`dstack-cluster logs ${memberName}\` shows where it was thrown`;
  const mismatch = mismatches[reason];
  if (mismatch !== undefined)
    return mismatch.diagnose(`${service}: ${what}`, mismatch.found, mismatch.remedy);
  if (reason !== "exception") return diagnosePending("timers", found, remedy);
  // Never a failure, because anyone may be able to make an open route throw.
  const summary = `${count} failed at ${memberName}, the last ${Math.round(ageMs / 1_000)} s ago`;
  return doubtful(`${service}: ${what}`, summary, remedy);
}

function diagnosePending(
  scope: "effects" | "timers",
  { service, what, reason, count, ageMs }: ServiceFailure,
  errorRemedy: string,
  lastError?: string | null,
): Diagnosis {
  const isUnknown = reason === "undeclared" || reason === "unloaded";
  const cause = (isUnknown ? null : lastError) ?? reasons[reason] ?? "its last attempt has failed";
  const found = `${count} failing, the oldest started ${Math.round(ageMs / 1_000)} s ago: ${cause}`;
  const remedy = isUnknown
    ? `deploy a version that declares it, or drop ALL of the service's ${scope} with \`dstack-cluster shares services/${service} --drop ${scope}\``
    : errorRemedy;
  // A service may have been switched off on purpose.
  const isFailure = ageMs > ageMsMax && reason !== "unloaded";
  return (isFailure ? failure : doubtful)(`${service}: ${what}`, found, remedy);
}
