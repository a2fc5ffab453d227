/** Checks whether a replica is healthy. */
import { request } from "node:http";
import { connect } from "node:net";
import type { Health } from "../spec.ts";
import { decodeOutput, type Engine } from "./engine.ts";

/** A connection that stays open for so long is healthy: the service waits for the client to speak first. */
const openMsMax = 250;

export type CheckTarget = {
  readonly engine: Engine;
  readonly container: string;
  /** The address at which this node reaches a port of the container. @throws Error if it did not declare the port */
  readonly addressOf: (port: number) => { readonly host: string; readonly port: number };
};

/** @param signal aborted when the replica is to end Rejects with an Error that describes the failure */
export type Check = (signal: AbortSignal) => Promise<void>;

export function createHealthCheck(health: Health, checkTarget: CheckTarget): Check {
  const runCheck: Check =
    health.kind === "exec"
      ? createExecCheck(health, checkTarget)
      : (signal) => checkPort(health, checkTarget.addressOf(health.port), signal);
  return async (signal) => {
    // The timeout covers the whole check. A response that trickles in would never hit an idle timeout.
    const ending = AbortSignal.any([signal, AbortSignal.timeout(health.timeoutMs)]);
    try {
      await runCheck(ending);
    } catch (error) {
      signal.throwIfAborted();
      if (ending.aborted) throw new Error(`no answer in ${health.timeoutMs} ms`, { cause: error });
      throw error;
    }
  };
}

function checkPort(
  health: Exclude<Health, { kind: "exec" }>,
  address: ReturnType<CheckTarget["addressOf"]>,
  signal: AbortSignal,
): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    const closed = `no answer; expected the container to listen at 0.0.0.0:${health.port}`;
    const fail = (why: string) => reject(new Error(`port ${health.port}: ${why}`));
    const failWithError = ({ code = "", message }: NodeJS.ErrnoException) =>
      fail(["ECONNREFUSED", "ECONNRESET"].includes(code) ? closed : message);
    if (health.kind === "tcp") {
      const socket = connect({ ...address, signal });
      const end = (isHealthy: boolean) => {
        socket.destroy();
        if (isHealthy) resolve();
        else fail(closed);
      };
      // An engine's proxy accepts every connection, and closes it at once if the container does not accept it.
      const openMs = Math.min(openMsMax, health.timeoutMs / 2);
      // If this process was held up meanwhile, the timer fires before that close is read. So the verdict waits a turn.
      socket.on("connect", () => socket.setTimeout(openMs, () => setImmediate(end, true)));
      socket
        .on("data", () => end(true))
        .on("end", () => end(false))
        .on("error", failWithError);
      return;
    }
    const { path, host } = health;
    const headers = host === undefined ? {} : { host };
    const outgoing = request({ ...address, path, headers, signal }, ({ statusCode = 0 }) => {
      const isHealthy = statusCode >= 200 && statusCode < 400;
      if (isHealthy) resolve();
      else fail(`${health.path} answered ${statusCode}`);
      outgoing.destroy();
    });
    outgoing.on("error", failWithError).end();
  });
}

type Command = { readonly Running: boolean; readonly ExitCode: number | null };

/** Engines never end a command in a container. So only one runs at a time, or they would fill it. */
function createExecCheck(
  { command }: Extract<Health, { kind: "exec" }>,
  { engine, container }: CheckTarget,
): Check {
  const inspectExec = (id: string) => engine.json<Command>("GET", `/exec/${id}/json`);
  let last: string | null = null;
  return async (signal) => {
    if (last !== null && (await inspectExec(last)).Running) {
      throw new Error(`${command[0]} has not ended since an earlier check`);
    }
    const body = { Cmd: command, AttachStdout: true, AttachStderr: true };
    const createOptions = { body, signal };
    const { Id } = await engine.json<{ Id: string }>(
      "POST",
      `/containers/${container}/exec`,
      createOptions,
    );
    last = Id;
    // It answers once the command has ended.
    const startOptions = { body: { Detach: false, Tty: false }, signal };
    const output = await engine.bytes("POST", `/exec/${Id}/start`, startOptions, 4_096);
    const { ExitCode } = await inspectExec(Id);
    if (ExitCode === 0) return;
    const printed = decodeOutput(output).trim();
    throw new Error(`${command[0]} ended with ${ExitCode}${printed && `: ${printed}`}`);
  };
}
