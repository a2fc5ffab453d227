/** Checks whether a replica is healthy. */
import { request } from "node:http";
import { connect } from "node:net";
import { clientHeaders } from "../../../lib/httpRequest.ts";
import type { Health } from "../spec.ts";
import { decodeOutput, type Engine } from "./engine.ts";

/**
 * A connection that stays open for this long counts as healthy: the service is waiting for the client to send first.
 */
const openMsMax = 250;

export type CheckTarget = {
  readonly engine: Engine;
  readonly container: string;
  /** The address at which this node reaches a port of the container. @throws Error if it did not declare the port */
  readonly findAddress: (port: number) => { readonly host: string; readonly port: number };
};

/**
 * Rejects with an Error that describes the failure.
 * @param signal aborted when the replica should stop
 */
export type Check = (signal: AbortSignal) => Promise<void>;

export function createHealthCheck(health: Health, checkTarget: CheckTarget): Check {
  const runCheck: Check =
    health.kind === "exec"
      ? createExecCheck(health, checkTarget)
      : (signal) => checkPort(health, checkTarget.findAddress(health.port), signal);
  return async (signal) => {
    // The timeout covers the whole check. A response that trickles in would never hit an idle timeout.
    const checkSignal = AbortSignal.any([signal, AbortSignal.timeout(health.timeoutMs)]);
    try {
      await runCheck(checkSignal);
    } catch (error) {
      signal.throwIfAborted();
      if (checkSignal.aborted)
        throw new Error(`no response in ${health.timeoutMs} ms`, { cause: error });
      throw error;
    }
  };
}

function checkPort(
  health: Exclude<Health, { kind: "exec" }>,
  address: ReturnType<CheckTarget["findAddress"]>,
  signal: AbortSignal,
): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    const notListeningMessage = `no response; expected the container to listen at 0.0.0.0:${health.port}`;
    const fail = (reason: string) => reject(new Error(`port ${health.port}: ${reason}`));
    const failWithError = ({ code = "", message }: NodeJS.ErrnoException) =>
      fail(["ECONNREFUSED", "ECONNRESET"].includes(code) ? notListeningMessage : message);
    if (health.kind === "tcp") {
      const socket = connect({ ...address, signal });
      const finishCheck = (isHealthy: boolean) => {
        socket.destroy();
        if (isHealthy) resolve();
        else fail(notListeningMessage);
      };
      // An engine's proxy accepts every connection, and closes it at once if the container does not accept it.
      const openMs = Math.min(openMsMax, health.timeoutMs / 2);
      // If the event loop was blocked, the timer fires before the pending close is read. So wait one more turn before
      // reporting success.
      socket.on("connect", () => socket.setTimeout(openMs, () => setImmediate(finishCheck, true)));
      socket
        .on("data", () => finishCheck(true))
        .on("end", () => finishCheck(false))
        .on("error", failWithError);
      return;
    }
    const { path, host } = health;
    const headers = { ...clientHeaders, ...(host !== undefined && { host }) };
    // The global agent may have a proxy, which cannot reach a container.
    const outgoing = request(
      { ...address, path, headers, signal, agent: false },
      ({ statusCode = 0 }) => {
        const isHealthy = statusCode >= 200 && statusCode < 400;
        if (isHealthy) resolve();
        else fail(`${health.path} returned ${statusCode}`);
        outgoing.destroy();
      },
    );
    outgoing.on("error", failWithError).end();
  });
}

type ExecState = { readonly Running: boolean; readonly ExitCode: number | null };

/**
 * Engines cannot kill an exec command. So only one check runs at a time, or hanging checks would pile up in the
 * container.
 */
function createExecCheck(
  { command }: Extract<Health, { kind: "exec" }>,
  target: CheckTarget,
): Check {
  let lastExecId: string | null = null;
  const onCreated = (id: string) => {
    lastExecId = id;
  };
  return async (signal) => {
    if (lastExecId !== null && (await inspectExec(target.engine, lastExecId)).Running) {
      throw new Error(`${command[0]} is still running from an earlier check`);
    }
    const options = { signal, outputBytesMax: 4_096, onCreated };
    const { id, output } = await runInContainer(target, command, options);
    const { ExitCode } = await inspectExec(target.engine, id);
    if (ExitCode === 0) return;
    const outputText = output.trim();
    throw new Error(`${command[0]} exited with ${ExitCode}${outputText && `: ${outputText}`}`);
  };
}

const inspectExec = (engine: Engine, id: string) =>
  engine.json<ExecState>("GET", `/exec/${id}/json`);

type RunOptions = {
  readonly signal: AbortSignal;
  readonly outputBytesMax: number;
  /** Called with the id of the exec command, before it starts. */
  readonly onCreated?: (id: string) => void;
};

/** Runs a command in a container, and resolves once it has exited. */
export async function runInContainer(
  { engine, container }: Pick<CheckTarget, "engine" | "container">,
  command: readonly string[],
  { signal, outputBytesMax, onCreated }: RunOptions,
): Promise<{ readonly id: string; readonly output: string }> {
  const body = { Cmd: command, AttachStdout: true, AttachStderr: true };
  const { Id: id } = await engine.json<{ Id: string }>("POST", `/containers/${container}/exec`, {
    body,
    signal,
  });
  onCreated?.(id);
  // `signal` limits the time, which may be longer than the engine client's idle timeout.
  const startOptions = { body: { Detach: false, Tty: false }, signal, idleTimeoutMs: 0 };
  const output = await engine.bytes("POST", `/exec/${id}/start`, startOptions, outputBytesMax);
  return { id, output: decodeOutput(output) };
}
