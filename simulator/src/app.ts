/** The parts that all instances of one app share: its compose file, its id and its keys. */
import { sha256 } from "@noble/hashes/sha2.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";
import type { AgentVersion } from "./agentVersion.ts";
import { type Compose, parseCompose } from "./appCompose.ts";
import { type AppAuthority, createAppAuthority } from "./certificate/authority.ts";
import type { QuoteFault } from "./faults.ts";
import {
  type AppKeys,
  developmentKms,
  issueAppKeys,
  type Kms,
  keyProviderInfo,
} from "./keys/kms.ts";
import type { OsImage } from "./measurement/osImage.ts";
import { createPki, type Pki } from "./pki/pki.ts";
import type { BodyType } from "./quote/layout.ts";
import { quoteSigner, type SignQuote } from "./quote/signer.ts";

export type AppSettings = {
  /** All secrets are derived from this text, so the same seed gives the same keys. */
  readonly seed: string;
  /** How often the KMS had rotated its root when the instances booted. It changes their keys, but not their ids. */
  readonly rootEpoch: number;
  /** The same for rotations of the app's key, under an unchanged root. */
  readonly appEpoch: number;
  /** How often the instances were replaced by new ones with the same names. It changes their ids, but not their keys. */
  readonly generation?: number;
  /** 20 bytes. If `null`, the id is the start of the compose hash, as in dstack by default. */
  readonly appId: Uint8Array | null;
  /** The compose file as deployed, byte for byte: its hash is the compose hash. */
  readonly appCompose: Uint8Array;
  readonly agentVersion: AgentVersion;
  /** The operating system image that the app runs on. */
  readonly image: OsImage;
  /** The name of the host machine. Its certificate and device id derive from this name and the seed. */
  readonly device: string;
  /** 16 bytes: the versions of the TDX module and of its loader, as they appear in quotes. */
  readonly tdxSvn: Uint8Array;
  /** If set, quotes have version 5, with a body of this type. */
  readonly quoteBody?: BodyType | undefined;
  readonly faults: readonly QuoteFault[];
  /** `full` keeps the digests that real agents leave out of a quote's event log. */
  readonly eventLog: "real" | "full";
  /** How long each quote takes. */
  readonly quoteMs: number;
};

export type App = {
  readonly settings: AppSettings;
  readonly appId: Uint8Array;
  readonly compose: Compose;
  readonly composeHash: Uint8Array;
  readonly kms: Kms;
  readonly keys: AppKeys;
  readonly keyProviderInfo: string;
  readonly authority: AppAuthority;
  /** The certificate hierarchy that signs the quotes. It is derived from the seed. */
  readonly pki: Pki;
  readonly signQuote: SignQuote;
};

const appIdBytes = 20;

/** @throws Error if the compose file is not a JSON object in UTF-8 */
export async function createApp(settings: AppSettings): Promise<App> {
  const compose = parseCompose(settings.appCompose);
  const kms = developmentKms(settings.seed, settings.rootEpoch);
  const composeHash = sha256(settings.appCompose);
  const appId = settings.appId ?? composeHash.slice(0, appIdBytes);
  const keys = issueAppKeys(kms, appId, settings.appEpoch);
  const [authority, pki] = await Promise.all([
    createAppAuthority(kms, keys, appId),
    createPki(settings.seed, settings.device),
  ]);
  return {
    settings,
    appId,
    compose,
    composeHash,
    kms,
    keys,
    keyProviderInfo: keyProviderInfo(kms),
    authority,
    pki,
    signQuote: quoteSigner(
      settings.faults.includes("foreign-root") ? await createForeignPki(pki) : pki,
    ),
  };
}

/** The certificate hierarchy of another seed. It has the same device name, but an untrusted root. */
function createForeignPki(pki: Pki): Promise<Pki> {
  return createPki(`not ${pki.seed}`, pki.device.name);
}

/** The compose file that is used if none is given. */
export const defaultAppCompose = utf8ToBytes(
  JSON.stringify({
    manifest_version: 2,
    name: "dstack-cluster",
    runner: "docker-compose",
    docker_compose_file: "services: {}\n",
    kms_enabled: true,
    gateway_enabled: true,
    public_logs: false,
    public_sysinfo: false,
    public_tcbinfo: true,
  }),
);
