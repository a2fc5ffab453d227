/** Checks the health of verified members, by the reports that they send on one open connection each (healthReports.ts). */
import type { TLSSocket } from "node:tls";
import { z } from "zod";
import {
  healthProtocol,
  reasonLengthMax,
  reportEveryMs,
} from "../../../node/src/http/healthReports.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import { healthTimeoutMs, readHealth } from "../../clusterAccess/health.ts";
import { get, ResponseTimeoutError } from "../../clusterAccess/request.ts";
import { connectTls } from "../../clusterAccess/tls.ts";
import { readJson } from "../../lib/readJson.ts";
import type { Identity } from "./identity.ts";

type Member = { readonly endpoint: string; readonly pin: string };

export type MemberHealth = {
  /**
   * Call this for one member at a time.
   *
   * @param identity for members of earlier releases, which are polled
   * @returns why the member is unhealthy; null if it is healthy
   * @throws PinMismatchError; Error if it cannot be reached
   */
  check(member: Member, identity: () => Identity | null): Promise<string | null>;
  /** Closes the connections to all other members. Their next check needs a new handshake. */
  keepOnly(members: readonly Member[]): void;
};

type Reports = { readonly socket: TLSSocket; read(): Promise<string | null> };

const silence = `no response in ${healthTimeoutMs} ms`;
const closed = "it has closed the connection";
const reportSchema = z.string().nullable();
/** JSON needs up to six characters for one. */
const lineLengthMax = 8 * reasonLengthMax;
/** If this process was paused itself, the reports wait in its socket. */
const waitMsMin = 250;

export function createMemberHealth(): MemberHealth {
  /** By pin, which changes with each start of a member. */
  const known = new Map<string, Reports | "polled">();
  return {
    async check(member, identity) {
      const open = known.get(member.pin);
      if (open === "polled") return await poll(member, identity());
      if (open?.socket.destroyed === false) {
        const reason = await open.read();
        // A gateway or a full server may close the connection of a healthy member.
        if (reason !== closed) return reason;
      }
      const reports = await subscribe(member);
      known.set(member.pin, reports);
      return await (reports === "polled" ? poll(member, identity()) : reports.read());
    },
    keepOnly(members) {
      for (const [pin, reports] of known) {
        if (members.some((member) => member.pin === pin)) continue;
        known.delete(pin);
        if (reports !== "polled") reports.socket.destroy();
      }
    },
  };
}

async function subscribe({ endpoint, pin }: Member): Promise<Reports | "polled"> {
  const signal = AbortSignal.timeout(healthTimeoutMs);
  const protocol = [healthProtocol, "http/1.1"];
  const socket = await connectTls(new URL(endpoint), { pin, protocol, signal }).catch(
    (error: unknown) => {
      throw signal.aborted ? new ResponseTimeoutError(silence) : error;
    },
  );
  if (socket.alpnProtocol === healthProtocol) return followReports(socket);
  socket.destroy();
  return "polled";
}

function followReports(socket: TLSSocket): Reports {
  let reason: string | null = silence;
  let dueMs = performance.now();
  let unfinished = "";
  let wake = (): void => undefined;

  function end(why: string): void {
    reason = why;
    socket.destroy();
    wake();
  }

  socket.setEncoding("utf8").unref();
  socket.on("error", () => socket.destroy());
  socket.once("close", () => end(closed));
  socket.on("data", (text: string) => {
    const lines = (unfinished + text).split("\n");
    unfinished = lines.pop() ?? "";
    if (unfinished.length > lineLengthMax) return end("its report is too long");
    const last = lines.at(-1);
    if (last === undefined) return;
    const report = readJson(last, reportSchema);
    if (!report.ok) return end("its report is invalid");
    reason = report.value && printable(report.value);
    dueMs = performance.now() + reportEveryMs;
    wake();
  });

  return {
    socket,
    /** Waits for a report that is due, as long as a request for `/health` would. */
    read() {
      const lateMs = performance.now() - dueMs;
      if (lateMs < 0) return Promise.resolve(reason);
      return new Promise((resolve) => {
        const timer = setTimeout(end, Math.max(waitMsMin, healthTimeoutMs - lateMs), silence);
        wake = () => {
          clearTimeout(timer);
          resolve(reason);
        };
      });
    },
  };
}

async function poll({ endpoint, pin }: Member, identity: Identity | null): Promise<string | null> {
  const tls = { pin, secureContext: identity?.secureContext };
  return readHealth(await get(new URL("/health", endpoint), healthTimeoutMs, tls));
}
