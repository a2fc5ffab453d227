/** The table of `bench --rpc-calls`. */
import { columns } from "../../../lib/columns.ts";
import type { CallRates, RpcCallFigures } from "./measure.ts";

const minutesPerMonth = 30 * 24 * 60;

export function formatRpcCalls(figures: RpcCallFigures): string {
  const { minutes, idle, standstill, recoveryMs, revocationMs } = figures;
  const toRow = (label: string, { members, sidecar }: CallRates, factor = 1) => [
    label,
    ...[members, sidecar].map((rate) =>
      (rate * factor).toLocaleString("en-US", { maximumFractionDigits: 1 }),
    ),
  ];
  return [
    ...columns([
      ["calls at the busiest provider", "all members", "one sidecar"],
      toRow("idle, a month", idle, minutesPerMonth),
      toRow("idle, a minute", idle),
      toRow(`no leader, a minute, up to minute ${minutes / 2}`, standstill[0]),
      toRow(`no leader, a minute, up to minute ${minutes}`, standstill[1]),
    ]),
    "",
    `All members served ${(recoveryMs / 1_000).toFixed(1)} s after the missing one was started.`,
    `All members applied a revocation within ${(revocationMs / 1_000).toFixed(1)} s.`,
  ].join("\n");
}
