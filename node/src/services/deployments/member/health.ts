/** Checks whether a replica is healthy. */
import { request } from "node:http";
import { connect } from "node:net";
import type { Health } from "../spec.ts";
import { type Engine, unframed } from "./engine.ts";

/** A connection that stays open for so long is healthy: the service waits for the client to speak first. */
const openMsMax = 250;

export type Reached = {
  readonly engine: Engine;
  readonly container: string;
  /** The address at which this node reaches a port of the container. @throws Error if it did not declare the port */
  readonly addressOf: (port: number) => { readonly host: string; readonly port: number };
};

/** @param signal aborted when the replica is to end @throws by its promise: Error with what went wrong */
export type Check = (signal: AbortSignal) => Promise<void>;

export function checkOf(health: Health, reached: Reached): Check {
  const ask: Check =
    health.kind === "exec"
      ? commandIn(health, reached)
      : (signal) => checkPort(health, reached.addressOf(health.port), signal);
  return async (signal) => {
    // The limit covers the whole check. An answer that comes bit by bit would never hit a limit on silence.
    const ending = AbortSignal.any([signal, AbortSignal.timeout(health.timeoutMs)]);
    try {
      await ask(ending);
    } catch (error) {
      signal.throwIfAborted();
      if (ending.aborted) throw new Error(`no answer in ${health.timeoutMs} ms`, { cause: error });
      throw error;
    }
  };
}

function checkPort(
  health: Exclude<Health, { kind: "exec" }>,
  address: ReturnType<Reached["addressOf"]>,
  signal: AbortSignal,
): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    const closed = `no answer; expected the container to listen at 0.0.0.0:${health.port}`;
    const fail = (why: string) => reject(new Error(`port ${health.port}: ${why}`));
    const failBy = ({ code = "", message }: NodeJS.ErrnoException) =>
      fail(["ECONNREFUSED", "ECONNRESET"].includes(code) ? closed : message);
    if (health.kind === "tcp") {
      const socket = connect({ ...address, signal });
      const end = (isWell: boolean) => {
        socket.destroy();
        if (isWell) resolve();
        else fail(closed);
      };
      // An engine's proxy accepts every connection, and closes it at once if the container does not accept it.
      const openMs = Math.min(openMsMax, health.timeoutMs / 2);
      // If this process was held up meanwhile, the timer fires before that close is read. So the verdict waits a turn.
      socket.on("connect", () => socket.setTimeout(openMs, () => setImmediate(end, true)));
      socket
        .on("data", () => end(true))
        .on("end", () => end(false))
        .on("error", failBy);
      return;
    }
    const { path, host } = health;
    const headers = host === undefined ? {} : { host };
    const outgoing = request({ ...address, path, headers, signal }, ({ statusCode = 0 }) => {
      const isWell = statusCode >= 200 && statusCode < 400;
      if (isWell) resolve();
      else fail(`${health.path} answered ${statusCode}`);
      outgoing.destroy();
    });
    outgoing.on("error", failBy).end();
  });
}

type Command = { readonly Running: boolean; readonly ExitCode: number | null };

/** Engines never end a command in a container. So only one runs at a time, or they would fill it. */
function commandIn(
  { command }: Extract<Health, { kind: "exec" }>,
  { engine, container }: Reached,
): Check {
  const stateOf = (id: string) => engine.json<Command>("GET", `/exec/${id}/json`);
  let last: string | null = null;
  return async (signal) => {
    if (last !== null && (await stateOf(last)).Running) {
      throw new Error(`${command[0]} has not ended since an earlier check`);
    }
    const body = { Cmd: command, AttachStdout: true, AttachStderr: true };
    const made = { body, signal };
    const { Id } = await engine.json<{ Id: string }>("POST", `/containers/${container}/exec`, made);
    last = Id;
    // It answers once the command has ended.
    const started = { body: { Detach: false, Tty: false }, signal };
    const output = await engine.bytes("POST", `/exec/${Id}/start`, started, 4_096);
    const { ExitCode } = await stateOf(Id);
    if (ExitCode === 0) return;
    const printed = unframed(output).trim();
    throw new Error(`${command[0]} ended with ${ExitCode}${printed && `: ${printed}`}`);
  };
}
