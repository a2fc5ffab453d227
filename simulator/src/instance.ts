/** One confidential virtual machine of the app, with its own id and its measured events. */
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import type { App } from "./app.ts";
import type { KeyProvider } from "./appCompose.ts";
import { type Certificate, issueLeaf } from "./certificate/leaf.ts";
import { deriveSecret } from "./keys/kdf.ts";
import { createKeysWithoutKms } from "./keys/withoutKms.ts";
import { bootLog } from "./measurement/bootLog.ts";
import { type MeasuredEvent, registerBytes, replayRegister } from "./measurement/register.ts";
import type { TdReport } from "./quote/layout.ts";
import { createQuoteQueue, type QuoteQueue, spendQuoteTime } from "./quoteQueue.ts";

export type Instance = {
  /** Without the KMS, its keys are this instance's own. */
  readonly app: App;
  readonly name: string;
  /** 20 bytes, or empty if the compose file disables instance ids. */
  readonly instanceId: Uint8Array;
  /**
   * Only EmitEvent appends to this list. A quote reads the list in the same event loop turn in which the quote is made.
   */
  readonly events: MeasuredEvent[];
  /** The first evidence that the instance produced; empty until then. The `replayed-quote` fault returns it again. */
  readonly firstEvidence: Evidence[];
  /** The versions of the TDX modules that the host has installed since the launch, 16 bytes each. */
  readonly tdxModuleUpdates: Uint8Array[];
  /**
   * A client certificate that Info returns. It is created at start-up, because clients give Info only 500 ms to
   * respond.
   */
  readonly demoCertificate: Certificate;
  readonly quoteQueue: QuoteQueue;
};

export type Evidence = {
  readonly quote: Uint8Array;
  /** The log of all registers at the moment of the quote, with every digest. */
  readonly events: readonly MeasuredEvent[];
};

const instanceSeedBytes = 20;
/** Stands in for the hash of Intel's module. The value is easy to recognise. */
const seamFiller = 0x5e;

/** @param name the instance's seed and id are derived from this name and the app's seed */
export async function createInstance(shared: App, name: string): Promise<Instance> {
  const provider = selectKeyProvider(shared);
  const app =
    provider === "kms"
      ? shared
      : { ...shared, ...(await createKeysWithoutKms(shared, provider, name)) };
  const instanceId = app.compose.isAnonymous ? new Uint8Array() : deriveInstanceId(app, name);
  const { appId, compose, composeHash, keyProviderInfo, settings } = app;
  const { agentVersion, image, appEpoch } = settings;
  const facts = { agentVersion, image, appId, composeHash, instanceId, keyProviderInfo };
  return {
    app,
    name,
    instanceId,
    events: [...bootLog({ ...facts, ...compose, appEpoch, hasKms: provider === "kms" })],
    firstEvidence: [],
    tdxModuleUpdates: [],
    demoCertificate: await issueLeaf(app.authority, { subject: "demo", clientAuth: true }),
    quoteQueue: createQuoteQueue(() => spendQuoteTime(settings.quoteMs)),
  };
}

/** A real guest has no provider unless its file names one. Short files for the 0.5 series rely on the KMS as a default. */
function selectKeyProvider({ compose, settings }: App): KeyProvider {
  return compose.keyProvider ?? (settings.agentVersion.series === "0.5" ? "kms" : "none");
}

/** A report with the current values of the registers, and the caller's 64 bytes of report data. */
export function tdReport(instance: Instance, reportData: Uint8Array): TdReport {
  const { events, app } = instance;
  return {
    teeTcbSvn: app.settings.tdxSvn,
    mrSeam: new Uint8Array(registerBytes).fill(seamFiller),
    mrSignerSeam: new Uint8Array(registerBytes),
    seamAttributes: new Uint8Array(8),
    tdAttributes: hexToBytes("0000001000000000"),
    xfam: hexToBytes("e702060000000000"),
    mrtd: app.settings.image.mrtd,
    mrConfigId: measuredConfiguration(app.composeHash),
    mrOwner: new Uint8Array(registerBytes),
    mrOwnerConfig: new Uint8Array(registerBytes),
    rtmrs: [
      replayRegister(events, 0),
      replayRegister(events, 1),
      replayRegister(events, 2),
      replayRegister(events, 3),
    ],
    reportData,
  };
}

function deriveInstanceId(app: App, name: string): Uint8Array {
  const { generation = 0 } = app.settings;
  const path = generation === 0 ? `instance-seed:${name}` : `instance-seed:${name}/${generation}`;
  const seed = deriveSecret(utf8ToBytes(app.settings.seed), utf8ToBytes(path));
  return computeInstanceId(seed.subarray(0, instanceSeedBytes), app.appId);
}

/** The id of the instance that keeps `seed` on its disk. The seed and the app id are 20 bytes each. */
export function computeInstanceId(seed: Uint8Array, appId: Uint8Array): Uint8Array {
  return sha256(concatBytes(seed, appId)).slice(0, 20);
}

/** MRCONFIGID, version 1. It binds the compose hash to the CVM before anything runs. */
function measuredConfiguration(composeHash: Uint8Array): Uint8Array {
  const configuration = new Uint8Array(registerBytes);
  configuration[0] = 1;
  configuration.set(composeHash, 1);
  return configuration;
}
