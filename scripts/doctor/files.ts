/** Checks the store's files at each member, and whether a member can be restarted now. */
import { z } from "zod";
import { listNames } from "../../node/src/runtime/contract/memberNames.ts";
import { get } from "../clusterAccess/request.ts";
import { findRestartObstacle } from "../deploy/cvms/memberState.ts";
import { type Diagnosis, doubtful, failure, healthy } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";

const filesSchema = z.object({
  ok: z.boolean(),
  reason: z.string().default(""),
  missingValues: z.number(),
  checkedAgoMs: z.number(),
  repairedValues: z.number(),
});
/** `files` is null until the member has started. */
const healthSchema = z.object({ files: filesSchema.nullable(), condition: z.string().optional() });

type Files = z.infer<typeof filesSchema>;
type Member = {
  readonly name: string;
  readonly member: {
    readonly endpoint: string;
    readonly departing?: boolean;
    readonly revoked?: boolean;
  };
  /** Present for another holder's member. Members with the same holder count as one folder's. */
  readonly otherHolder?: string | undefined;
};
type Report = Member & {
  readonly isHealthy: boolean;
  readonly files: Files | null;
  readonly isRestoring?: boolean;
};

const rescueRemedy =
  "keep the running members and all disks, and check their gateways first; if they are a quorum and wait for a member that is lost for good, run `dstack-cluster permit-cold-start NAME`; " +
  "if most members are lost for good, `dstack-cluster backup FILE --last-signed` backs up any that is left, and `deploy --recover FILE` brings the cluster back: see docs/operate/recover.md";

export async function checkFiles(
  members: readonly Member[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  if (members.length === 0) return [];
  const reports = await Promise.all(
    members.map(async (each) => ({
      ...each,
      ...(await fetchHealth(each.member.endpoint, timeoutMs)),
    })),
  );
  return [
    ...reports.flatMap(({ name, files }) => (files === null ? [] : diagnoseFiles(name, files))),
    // A restore goes on after a restart, and its members need no rescue.
    ...(reports.every(({ isRestoring }) => isRestoring) ? [] : [diagnoseRestart(reports)]),
  ];
}

/** A member that does not serve reports its files too, and they may be the last copies. */
async function fetchHealth(
  endpoint: string,
  timeoutMs: number,
): Promise<Omit<Report, keyof Member>> {
  let isServing = false;
  const client = createNodeClient(endpoint, timeoutMs, async (...request) => {
    const response = await get(...request);
    isServing = response.status === 200;
    return response.status === 503 ? { ...response, status: 200 } : response;
  });
  const health = await client.fetchJson(healthSchema, "/health?verbose");
  if (health.kind === "none") return { isHealthy: isServing, files: null };
  const { files, condition } = health.value;
  return { isHealthy: isServing, files, isRestoring: condition === "restoring" };
}

function diagnoseFiles(name: string, files: Files): Diagnosis {
  const check = `${name}: files`;
  if (files.ok && files.repairedValues > 0) {
    const found = `all values are intact, but since its start it has repaired ${files.repairedValues}`;
    return doubtful(check, found, "if that number grows, replace its disk");
  }
  if (files.ok)
    return healthy(
      check,
      `all values are intact, checked ${Math.round(files.checkedAgoMs / 1_000)} s ago`,
    );
  if (files.missingValues === 0) return doubtful(check, files.reason, "wait until it has finished");
  const remedy =
    "start all members, and keep their disks; if no copy is left, write or delete the keys that `dstack-cluster backup FILE` names, and then compact at a later revision";
  return failure(check, files.reason, remedy);
}

function diagnoseRestart(reports: readonly Report[]): Diagnosis {
  if (!reports.some(({ isHealthy }) => isHealthy))
    return doubtful("restart", "not safe, because no member serves", rescueRemedy);
  const nameAll = (selected: readonly Report[]) => listNames(selected.map(({ name }) => name));
  const notReady = reports.filter((report) => !isReady(report));
  const safe = reports.filter((report) => isReady(report) && mayRestart(report, reports));
  const blocked = reports.filter((report) => isReady(report) && !safe.includes(report));
  if (safe.length === 0 || blocked.some(({ otherHolder }) => otherHolder === undefined)) {
    const exception = safe.length === 0 ? "" : `; only one of ${nameAll(safe)} may restart`;
    const found = `not safe yet, because of ${nameAll(notReady)}${exception}`;
    return doubtful("restart", found, "keep the running members up until that has changed");
  }
  if (notReady.length > 0)
    return healthy(
      "restart",
      `a quorum remains without ${nameAll(notReady)}, so it is safe to restart one of ${nameAll(safe)}`,
    );
  return healthy(
    "restart",
    reports.length < 3
      ? "a restart loses nothing, but writes stop until the member is back"
      : "it is safe to restart one member",
  );
}

function isReady({ isHealthy, files, member, otherHolder }: Report): boolean {
  const isLeaving = otherHolder !== undefined && (member.departing || member.revoked);
  return isHealthy && files?.ok === true && !isLeaving;
}

/** Applies the rule of `deploy` and `join`, as this member's holder would. Names need not be unique, so positions stand in. */
function mayRestart(own: Report, reports: readonly Report[]): boolean {
  const states = reports.map((report, position) => {
    const problem = isReady(report) ? null : "it is not ready";
    const isForeign = report.otherHolder !== own.otherHolder;
    const state = { problem, bootKey: null, cannotStart: false, isOutdated: true, isForeign };
    return [`${position}`, state] as const;
  });
  return findRestartObstacle(`${reports.indexOf(own)}`, new Map(states), 0) === null;
}
