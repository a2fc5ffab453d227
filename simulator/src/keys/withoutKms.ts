/** The keys of an instance whose app does not use the KMS. No other instance has them, and no KMS has signed them. */
import { randomUUID } from "node:crypto";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import type { App } from "../app.ts";
import type { KeyProvider } from "../appCompose.ts";
import { createAppAuthority } from "../certificate/authority.ts";
import { developmentKms, issueAppKeys } from "./kms.ts";

type OtherProvider = Exclude<KeyProvider, "kms">;

/** `local` and `tpm` return the same keys at each boot, and `none` makes new ones. */
export async function createKeysWithoutKms(
  { appId, settings }: App,
  provider: OtherProvider,
  instanceName: string,
): Promise<Pick<App, "keys" | "authority" | "keyProviderInfo">> {
  const { seed, device, generation = 0 } = settings;
  const ownSeed = [seed, provider, device, instanceName, generation].join("/");
  const ownRoot = developmentKms(provider === "none" ? randomUUID() : ownSeed);
  const keys = { ...issueAppKeys(ownRoot, appId), kmsSignature: new Uint8Array() };
  return {
    keys,
    authority: await createAppAuthority(ownRoot, keys, appId),
    keyProviderInfo: JSON.stringify(describeProvider(provider)),
  };
}

/** The id of `local` is the measurement of its SGX enclave. */
function describeProvider(provider: OtherProvider): { readonly name: string; readonly id: string } {
  if (provider !== "local") return { name: provider, id: "" };
  const measurement = sha256(utf8ToBytes("dstack-cluster simulator: key provider"));
  return { name: "local-sgx", id: bytesToHex(measurement) };
}
