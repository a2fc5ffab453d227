/** What the rehearsal's members report about themselves. */
import type { NodeStatus } from "../../../../node/src/runtime/api/status.ts";
import { get } from "../../../../scripts/clusterAccess/request.ts";
import { resolveLocalhostNames } from "../../../../scripts/local/rehearsal/localhostNames.ts";
import {
  fetchCluster,
  type RunningRehearsal,
} from "../../../../scripts/local/rehearsal/running.ts";
import { patienceMs } from "../../../support/patience.ts";

export type Member = ReturnType<typeof openMember>;

export async function listMembers(rehearsal: RunningRehearsal): Promise<readonly Member[]> {
  resolveLocalhostNames();
  const { members } = await fetchCluster(rehearsal);
  return members.flatMap(({ number, cvm }) => (cvm === null ? [] : openMember(number, cvm.url)));
}

function openMember(number: number, url: string) {
  const fetchPath = (path: string) => get(`${url}${path}`, patienceMs);
  const readStatus = async (): Promise<NodeStatus> => JSON.parse((await fetchPath("/status")).text);

  /** @returns NaN if no series has this name and label */
  async function readMetric(name: string, label = ""): Promise<number> {
    const lines = (await fetchPath("/metrics")).text.split("\n");
    const line = lines.find((each) => each.startsWith(name) && each.includes(label));
    return Number(line?.split(" ").at(-1));
  }

  return {
    number,
    readStatus,
    readHealth: () => fetchPath("/health"),
    isLeader: async () => (await readStatus()).role === "leader",
    readViewAgeMinutes: async () => ((await readStatus()).chain.ageMs ?? Number.NaN) / 60_000,
    countPuts: async () => (await readMetric("grpc_server_started_total", '"Put"')) || 0,
    countWatches: () => readMetric("etcd_debugging_mvcc_watcher_total"),
    /** @returns NaN unless that deadline is running */
    readHoursLeft: async (cause: "chain" | "collateral") =>
      (await readMetric("dstack_cluster_service_remaining_seconds", `cause="${cause}"`)) / 3_600,
  };
}

export async function findMember(
  members: readonly Member[],
  matches: (member: Member) => Promise<boolean>,
): Promise<Member> {
  for (const member of members) if (await matches(member)) return member;
  throw new Error(`no member matches ${matches}`);
}
