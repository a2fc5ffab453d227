/**
 * The events that an instance measures while it boots: the image's own log for registers 0 to 2,
 * then the events by which dstack binds app, compose file, instance and key provider to register 3.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";
import type { AgentVersion } from "../agentVersion.ts";
import type { Compose } from "../appCompose.ts";
import type { OsImage } from "./osImage.ts";
import { type MeasuredEvent, runtimeEvent } from "./register.ts";

export type BootFacts = Pick<Compose, "eventLogVersion" | "initScripts"> & {
  readonly agentVersion: AgentVersion;
  readonly image: OsImage;
  readonly appId: Uint8Array;
  readonly composeHash: Uint8Array;
  /** 20 bytes, or empty if the compose file disables instance ids. */
  readonly instanceId: Uint8Array;
  readonly keyProviderInfo: string;
  readonly hasKms: boolean;
  readonly appEpoch?: number;
};

const empty = new Uint8Array();

/** The complete log at the moment the app starts. */
export function bootLog(facts: BootFacts): readonly MeasuredEvent[] {
  const { measuresStorage, measuresAppEpoch, series } = facts.agentVersion;
  const version = series === "0.6" ? facts.eventLogVersion : 1;
  const measure = (name: string, payload: Uint8Array = empty) =>
    runtimeEvent(name, payload, version);
  const hashText = (text: string) => sha256(utf8ToBytes(text));
  const configuration = [
    ...facts.initScripts.map((script) => measure("init-script-hash", hashText(script))),
    // An app without GPUs has the empty policy.
    measure("gpu-policy-hash", hashText("{}")),
  ];
  const fromKms = [
    ...(series === "0.5" ? [measure("mr-kms", hashText("dstack-cluster simulator: kms"))] : []),
    measure("os-image-hash", facts.image.osImageHash),
  ];
  const appEpoch = Buffer.alloc(4);
  appEpoch.writeUInt32BE(facts.appEpoch ?? 0);
  return [
    ...facts.image.bootEvents,
    measure("system-preparing"),
    measure("app-id", facts.appId),
    measure("compose-hash", facts.composeHash),
    ...(series === "0.6" ? configuration : []),
    measure("instance-id", facts.instanceId),
    measure("boot-mr-done"),
    ...(facts.hasKms ? fromKms : []),
    measure("key-provider", utf8ToBytes(facts.keyProviderInfo)),
    ...(facts.hasKms && measuresAppEpoch ? [measure("app-epoch", appEpoch)] : []),
    ...(measuresStorage ? [measure("storage-fs", utf8ToBytes("zfs"))] : []),
    ...(series === "0.6" ? [measure("storage-encrypted", utf8ToBytes("1"))] : []),
    measure("system-ready"),
  ];
}
