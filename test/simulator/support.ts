import { request } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pino } from "pino";
import { onTestFinished } from "vitest";
import { type AgentVersion, parseAgentVersion } from "../../simulator/src/agentVersion.ts";
import { defaultAppCompose } from "../../simulator/src/app.ts";
import { createFakeImage } from "../../simulator/src/measurement/osImage.ts";
import { defaultModel } from "../../simulator/src/pccs/intelLevels.ts";
import { teeTcbSvn } from "../../simulator/src/pki/device.ts";
import {
  type Simulator,
  type SimulatorSettings,
  startSimulator,
} from "../../simulator/src/simulator.ts";
import { temporaryFolder } from "../support/folders.ts";

export type RunningSimulator = Simulator & {
  readonly socket: string;
  readonly tappdSocket: string;
};
export type Reply = { readonly status: number; readonly text: string; readonly body: unknown };

export const appId = Buffer.from("00112233445566778899aabbccddeeff00112233", "hex");
export const seed = "an ordinary seed";

export function agentVersion(text: string): AgentVersion {
  const version = parseAgentVersion(text);
  if (version === null) throw new Error(`expected a known version, got ${text}`);
  return version;
}

export function settings(overrides: Partial<SimulatorSettings> = {}): SimulatorSettings {
  return {
    seed,
    rootEpoch: 0,
    appEpoch: 0,
    appId,
    appCompose: defaultAppCompose,
    agentVersion: agentVersion("0.5.8"),
    image: createFakeImage("simulator"),
    device: "default",
    tdxSvn: teeTcbSvn,
    faults: [],
    eventLog: "real",
    quoteMs: 0,
    instanceNames: ["node1"],
    socketDir: join(tmpdir(), "unused"),
    socketMode: null,
    tcp: null,
    pccs: null,
    tcbLevels: defaultModel,
    collateralFaults: [],
    ...overrides,
  };
}

/** Starts a simulator. It is stopped and its folder removed when the test ends. */
export async function startTestSimulator(
  overrides: Partial<SimulatorSettings> = {},
): Promise<RunningSimulator> {
  const socketDir = temporaryFolder();
  const simulator = await startSimulator(
    settings({ socketDir, ...overrides }),
    pino({ level: "silent" }),
  );
  onTestFinished(simulator.stop);
  const [first] = simulator.identity.instances;
  if (first === undefined) throw new Error("expected an instance");
  return { ...simulator, socket: first.socket, tappdSocket: first.tappdSocket };
}

/** Like `startTestSimulator`, with the agent of 0.6 and these fields in app-compose.json. */
export function startSeries06(
  compose: object,
  overrides: Partial<SimulatorSettings> = {},
): Promise<RunningSimulator> {
  return startTestSimulator({
    agentVersion: agentVersion("0.6.5"),
    image: createFakeImage("simulator", "0.6"),
    appCompose: Buffer.from(JSON.stringify(compose)),
    ...overrides,
  });
}

/** Makes one JSON call. `text` is the unparsed body of the response. */
export function call(socketPath: string, path: string, body: unknown = {}): Promise<Reply> {
  return send(socketPath, "POST", path, JSON.stringify(body));
}

export function send(
  socketPath: string,
  method: string,
  path: string,
  body: string | Uint8Array = "",
): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const outgoing = request({ socketPath, method, path }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", reject);
      response.on("end", () => {
        const text = Buffer.concat(chunks).toString();
        resolve({ status: response.statusCode ?? 0, text, body: tryParseJson(text) });
      });
    });
    outgoing.on("error", reject);
    outgoing.end(body);
  });
}

/**
 * Writes bytes to a socket, and returns everything received until the other side ends.
 *
 * @param closing whether this side closes its sending side afterwards
 */
export function exchange(
  socketPath: string,
  bytes: string | Uint8Array,
  closing = false,
): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ path: socketPath }, () => {
      if (closing) socket.end(bytes);
      else socket.write(bytes);
    });
    const chunks: Buffer[] = [];
    socket.on("data", (chunk: Buffer) => chunks.push(chunk));
    socket.on("end", () => resolve(Buffer.concat(chunks).toString("latin1")));
    socket.on("error", reject);
  });
}

/** The text of one field of a reply. */
export function field(reply: Reply, name: string): string {
  const { body } = reply;
  const value = typeof body === "object" && body !== null ? Reflect.get(body, name) : undefined;
  if (typeof value !== "string") throw new Error(`expected text in ${name}, got ${reply.text}`);
  return value;
}

function tryParseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}
