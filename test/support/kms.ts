/** A KMS contract on a development chain, with the root key of the simulator's KMS. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import * as AbiFunction from "ox/AbiFunction";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { developmentKmsAbi } from "../../scripts/contracts/developmentKms.ts";
import { deployDevelopmentKms } from "../../scripts/contracts/kms.ts";
import type { Identity } from "../../simulator/src/simulator.ts";
import type { Anvil } from "./anvil.ts";
import { patienceMs } from "./patience.ts";

export type Kms = {
  readonly address: string;
  /** The device of the simulator's machines, 0x-hex. */
  readonly deviceId: string;
  readonly osImageHash: string;
  /** Why a machine that asks for an app's keys is refused; "" if it may boot. */
  refusalOf(app: { readonly contract: string; readonly composeHash: string }): Promise<string>;
};

const abi = developmentKmsAbi;

export async function deployKms(anvil: Anvil): Promise<Kms> {
  const program = ["simulator/src/main.ts", "--print-identity"];
  const { stdout } = await promisify(execFile)(process.execPath, program);
  const { deviceId, measurements } = JSON.parse(stdout) as Identity;
  const osImageHash = `0x${measurements.osImageHash}` as const;
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const address = await deployDevelopmentKms(rpc, [osImageHash]);
  return {
    address,
    osImageHash,
    deviceId: `0x${deviceId}`,
    async refusalOf({ contract, composeHash }) {
      const isAppAllowed = AbiFunction.fromAbi(abi, "isAppAllowed");
      const none = `0x${"00".repeat(32)}` as const;
      const boot = {
        appId: contract as `0x${string}`,
        composeHash: `0x${composeHash}` as const,
        instanceId: `0x${"11".repeat(20)}` as const,
        deviceId: `0x${deviceId}` as const,
        mrAggregated: none,
        mrSystem: none,
        osImageHash,
        tcbStatus: "UpToDate",
        advisoryIds: [],
      };
      const data = AbiFunction.encodeData(isAppAllowed, [boot]);
      const result = await anvil.rpc<`0x${string}`>("eth_call", [{ to: address, data }, "latest"]);
      const [isAllowed, reason] = AbiFunction.decodeResult(isAppAllowed, result);
      return isAllowed ? "" : reason;
    },
  };
}
