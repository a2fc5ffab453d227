/**
 * Reports this member's health to `connect`, which keeps one connection open for that. A sidecar then costs one small write
 * a second, instead of a TLS handshake and a request.
 *
 * The client selects this protocol in the handshake (ALPN), and sends nothing. Each report is a line of JSON: `null`, or why
 * clients should not use the member. These connections count as idle, so a full server closes them first.
 */
import type { Socket } from "node:net";
import { repeat } from "../lib/ticker.ts";
import type { Health } from "../runtime/nodeApi.ts";
import { toReadiness } from "../runtime/report/readiness.ts";

export const healthProtocol = "dstack-cluster-health/1";
export const reportEveryMs = 1_000;
export const reasonLengthMax = 200;

/** Each turn writes to one group of connections, so that thousands of them do not delay the clients' calls. */
const groupCount = 10;

export type HealthReports = { serve(socket: Socket): void; close(): void };

export function createHealthReports(readHealth: () => Health): HealthReports {
  const groups = Array.from({ length: groupCount }, () => new Set<Socket>());
  let [acceptedCount, turn] = [0, 0];
  let lastReason: string | null = null;
  let stopTurns: (() => void) | null = null;

  function readReason(): string | null {
    const health = toReadiness(readHealth());
    return health.ok ? null : health.reason.slice(0, reasonLengthMax);
  }

  function report(): void {
    const reason = readReason();
    const hasChanged = (reason === null) !== (lastReason === null);
    [lastReason, turn] = [reason, (turn + 1) % groupCount];
    const line = encodeReport(reason);
    for (const group of hasChanged ? groups : groups.slice(turn, turn + 1)) {
      for (const socket of group) {
        // The kernel's buffers are full, so this client has read nothing for a long time.
        if (socket.writableNeedDrain) socket.destroy();
        else socket.write(line);
      }
    }
  }

  return {
    serve(socket) {
      acceptedCount += 1;
      const group = groups[acceptedCount % groupCount];
      group?.add(socket);
      socket.on("error", () => socket.destroy()).on("data", () => socket.destroy());
      socket.once("close", () => {
        group?.delete(socket);
        if (groups.some(({ size }) => size > 0)) return;
        stopTurns?.();
        stopTurns = null;
      });
      stopTurns ??= repeat(reportEveryMs / groupCount, report);
      socket.write(encodeReport(readReason()));
    },
    close() {
      for (const group of groups) for (const socket of group) socket.destroy();
    },
  };
}

function encodeReport(reason: string | null): Buffer {
  return Buffer.from(`${JSON.stringify(reason)}\n`);
}
