/** The commands with which the operator checks and uses a new cluster. Each runs as its own process, as it would in a terminal. */

import { fileURLToPath } from "node:url";
import { z } from "zod";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { host } from "../../clusterAccess/ports.ts";
import { describeError } from "../../lib/failure.ts";
import { callOnce } from "../../store/etcd.ts";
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

  /** Repeats the call while `connect` is starting, or is verifying a member that has restarted. */
  async function callAsRoot(path: string, body: object): Promise<unknown> {
    const target = { url: `http://${host}:${connectPort}`, pin: null, timeoutMs: callTimeoutMs };
    let result: unknown;
    await processes.waitFor("connect", async () => {
      try {
        const asRoot = { ...target, user: { name: "root", password: rootPassword } };
        result = await callOnce(asRoot, path, body);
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
      await callAsRoot("kv/put", { key: encode(key), value: encode(value) });
    },
    async get(key) {
      const [entry] = rangeSchema.parse(await callAsRoot("kv/range", { key: encode(key) })).kvs;
      return entry && Buffer.from(entry.value, "base64").toString();
    },
  };
}
