/** A KMS contract on a development chain, with the root key of the simulator's KMS. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../node/src/lib/abiDecoding.ts";
import { developmentKmsAbi } from "../../scripts/contracts/developmentKms.ts";
import {
  deployDevelopmentKms,
  developmentCaKey,
  developmentRootKey,
} from "../../scripts/contracts/kms.ts";
import { openOutbox } from "../../scripts/contracts/outbox.ts";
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
  /** Registers the root that the simulator has with `--root-epoch`. */
  announceRoot(epoch: number): Promise<void>;
  /** Makes an announced root current, with these OS images. */
  activateRoot(epoch: number, osImages: readonly string[]): Promise<void>;
};

const abi = developmentKmsAbi;

/** The calls that give a development KMS its second root, under which this OS image may boot. */
export function listRotationCalls(osImageHash: Hex.Hex): readonly Hex.Hex[] {
  return [
    AbiFunction.encodeData(abi, "registerRootEpoch", [
      developmentCaKey(1),
      developmentRootKey(1),
      "",
    ]),
    AbiFunction.encodeData(abi, "activateRootEpoch", [1n, Hex.padLeft("0x", 32)]),
    AbiFunction.encodeData(abi, "addOsImageHash", [osImageHash]),
  ];
}

export async function deployKms(anvil: Anvil): Promise<Kms> {
  const program = ["simulator/src/main.ts", "--print-identity"];
  const { stdout } = await promisify(execFile)(process.execPath, program);
  const { deviceId, measurements } = JSON.parse(stdout) as Identity;
  const osImageHash = `0x${measurements.osImageHash}` as const;
  const rpc = createRpcEndpoint(anvil.url, 0, patienceMs);
  const address = await deployDevelopmentKms(rpc, [osImageHash]);
  async function send(data: `0x${string}`): Promise<void> {
    const outbox = await openOutbox(rpc);
    await outbox.send("call the KMS contract", { to: address, data });
    await outbox.waitUntilMined(patienceMs);
  }
  return {
    address,
    announceRoot: (epoch) =>
      send(
        AbiFunction.encodeData(abi, "registerRootEpoch", [
          developmentCaKey(epoch),
          developmentRootKey(epoch),
          "",
        ]),
      ),
    async activateRoot(epoch, osImages) {
      await send(
        AbiFunction.encodeData(abi, "activateRootEpoch", [BigInt(epoch), `0x${"00".repeat(32)}`]),
      );
      for (const image of osImages)
        await send(AbiFunction.encodeData(abi, "addOsImageHash", [image as `0x${string}`]));
    },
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
      const [isAllowed, reason] = decodeResult(isAppAllowed, result);
      return isAllowed ? "" : reason;
    },
  };
}
