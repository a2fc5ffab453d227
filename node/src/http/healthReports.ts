/**
 * Reports this member's health to `connect`, which keeps one connection open for that. A sidecar then costs one small write
 * a second, instead of a TLS handshake and a request.
 *
 * The client selects this protocol in the handshake (ALPN), and sends nothing. Each report is a line of JSON: `null`, or why
 * clients should not use the member. These connections count as idle, so a full server may close them.
 */
import type { Socket } from "node:net";
import type { Health } from "../runtime/nodeApi.ts";
import { toReadiness } from "../runtime/report/readiness.ts";

export const healthProtocol = "dstack-cluster-health/1";
export const reportEveryMs = 1_000;
export const reasonLengthMax = 200;

/** Each turn writes to one group of connections, so that thousands of them do not delay the clients' calls. */
const groupCount = 10;
const turnMs = reportEveryMs / groupCount;

export type HealthReports = { serve(socket: Socket): void; close(): void };

export function createHealthReports(readHealth: () => Health): HealthReports {
  const groups = Array.from({ length: groupCount }, () => new Set<Socket>());
  let [acceptedCount, lastTurn, isClosed] = [0, 0, false];
  let lastReason: string | null = null;
  let timer: NodeJS.Timeout | undefined;

  function readReason(): string | null {
    const health = toReadiness(readHealth());
    return health.ok ? null : health.reason.slice(0, reasonLengthMax);
  }

  function report(): void {
    const reason = readReason();
    const hasChanged = (reason === null) !== (lastReason === null);
    // A busy member misses turns, whose groups are due too.
    const turn = Math.floor(performance.now() / turnMs);
    const dueCount = hasChanged ? groupCount : Math.min(turn - lastTurn, groupCount);
    [lastReason, lastTurn] = [reason, turn];
    const line = encodeReport(reason);
    for (let back = 0; back < dueCount; back += 1) {
      for (const socket of groups[(turn - back) % groupCount] ?? []) {
        // The kernel's buffers are full, so this client has read nothing for a long time.
        if (socket.writableNeedDrain) socket.destroy();
        else socket.write(line);
      }
    }
  }

  return {
    serve(socket) {
      if (isClosed) return void socket.destroy();
      acceptedCount += 1;
      const group = groups[acceptedCount % groupCount];
      group?.add(socket);
      socket.on("error", () => socket.destroy()).on("data", () => socket.destroy());
      socket.once("close", () => {
        group?.delete(socket);
        if (groups.some(({ size }) => size > 0)) return;
        clearInterval(timer);
        timer = undefined;
      });
      timer ??= setInterval(report, turnMs).unref();
      socket.write(encodeReport(readReason()));
    },
    close() {
      isClosed = true;
      for (const group of groups) for (const socket of group) socket.destroy();
    },
  };
}

function encodeReport(reason: string | null): Buffer {
  return Buffer.from(`${JSON.stringify(reason)}\n`);
}
