/** The table of the load with many sidecars. */
import { columns } from "../../../lib/columns.ts";
import type { SidecarFigures, SidecarPhase } from "./measure.ts";

export function formatSidecars({ count, start, idle, reconnect, restart }: SidecarFigures): string {
  const toRow = (label: string, format: (phase: SidecarPhase) => string | number) => [
    label,
    ...[start, idle, reconnect, restart].map((phase) => format(phase).toLocaleString("en-US")),
  ];
  return columns([
    [`${count.toLocaleString("en-US")} sidecars`, "start", "idle", "follower killed", "restarted"],
    toRow("seconds", (phase) => (phase.durationMs / 1_000).toFixed(1)),
    toRow("leader, % of a core", (phase) => (100 * phase.leaderCoreShare).toFixed(1)),
    toRow("follower, % of a core", (phase) => (100 * phase.followerCoreShare).toFixed(1)),
    toRow("elections", (phase) => phase.elections),
    toRow("lost connections", (phase) => phase.lostConnections),
    toRow("lost leases", (phase) => phase.lostLeases),
    toRow("verifications", (phase) => phase.verifications),
    toRow("sidecars' calls to a provider", (phase) => phase.rpcCalls ?? "no sample"),
    toRow("members' calls to a provider", (phase) => phase.memberRpcCalls),
  ]).join("\n");
}
