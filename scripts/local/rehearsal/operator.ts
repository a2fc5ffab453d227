/** The operator's commands in step 6 of the guide. Each runs as its own process, as it would in a terminal. */
import { fileURLToPath } from "node:url";
import { z } from "zod";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { host } from "../../clusterAccess/ports.ts";
import { createTransport } from "../../clusterAccess/transport.ts";
import { describeError } from "../../lib/failure.ts";
import type { Processes } from "./processes.ts";

export type OperatorOptions = {
  /** The deployment's folder. */
  readonly dir: string;
  readonly rpc: string;
  readonly contract: string;
  /** The file with the simulator's root certificate. */
  readonly attestationRoot: string;
  readonly connectPort: number;
  readonly rootPassword: string;
};

/** Each method throws an error with the command's output if the command fails. */
export type Operator = {
  /** @returns the last line of the output */
  doctor(): Promise<string>;
  /** Requires that every member runs the file with this hash. */
  verify(composeHash: string): Promise<void>;
  /** Starts `connect`, which keeps running. `put` and `get` go through it. */
  connect(): Promise<void>;
  put(key: string, value: string): Promise<void>;
  get(key: string): Promise<string | undefined>;
};

const program = fileURLToPath(new URL("../../main.ts", import.meta.url));
const callTimeoutMs = 30_000;
/** On anvil, a block is final once it has this many successors. */
const finalityBlocks = 64;
const tokenSchema = z.object({ token: z.string() });
const rangeSchema = z.object({ kvs: z.array(z.object({ value: z.string() })).default([]) });

export function createOperator(processes: Processes, options: OperatorOptions): Operator {
  const { dir, rpc, contract, attestationRoot, connectPort, rootPassword } = options;
  const clusterArgs = [contract, "--rpc", rpc, "--root", attestationRoot];
  const encode = (text: string) => Buffer.from(text).toString("base64");

  async function run(command: string, ...args: readonly string[]): Promise<string> {
    const { code, output } = await processes.run([program, command, ...args]);
    if (code !== 0) throw new Error(`\`${command}\` failed:\n${output}`);
    return output;
  }

  async function post(path: string, body: object, headers = {}): Promise<unknown> {
    const response = await createTransport({ pin: null }).fetch(
      `http://${host}:${connectPort}${path}`,
      {
        method: "POST",
        headers: { "content-type": "application/json", ...headers },
        body: JSON.stringify(body),
        signal: AbortSignal.timeout(callTimeoutMs),
      },
    );
    if (response.ok) return await response.json();
    throw new Error(`${path} responded with status ${response.status}: ${await response.text()}`);
  }

  /** Repeats the call while `connect` is starting, or is verifying a member that has restarted. */
  async function callAsRoot(path: string, body: object): Promise<unknown> {
    let result: unknown;
    await processes.waitFor("connect", async () => {
      try {
        const login = await post("/v3/auth/authenticate", { name: "root", password: rootPassword });
        result = await post(path, body, { authorization: tokenSchema.parse(login).token });
        return null;
      } catch (error) {
        return describeError(error);
      }
    });
    return result;
  }

  return {
    async doctor() {
      // Without this, `doctor` only warns that the changes are not final, so other chains may refuse the call.
      await createRpcEndpoint(rpc, 0, callTimeoutMs)
        .call("anvil_mine", [finalityBlocks, 0])
        .catch(() => undefined);
      return (await run("doctor", "--dir", dir)).split("\n").at(-1) ?? "";
    },
    async verify(composeHash) {
      await run("verify", ...clusterArgs, "--compose-hash", composeHash);
    },
    connect: () =>
      processes.start("connect", [program, "connect", ...clusterArgs, "--port", `${connectPort}`]),
    async put(key, value) {
      await callAsRoot("/v3/kv/put", { key: encode(key), value: encode(value) });
    },
    async get(key) {
      const [entry] = rangeSchema.parse(await callAsRoot("/v3/kv/range", { key: encode(key) })).kvs;
      return entry && Buffer.from(entry.value, "base64").toString();
    },
  };
}
