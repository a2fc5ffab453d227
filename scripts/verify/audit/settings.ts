/** Reads the settings that decide whom the nodes trust, from the values in a measured file. */
import { chainGraceMsDefault } from "../../../node/src/runtime/contract/chainGrace.ts";
import type { ClusterValues } from "../../release/appCompose.ts";
import type { Settings } from "./facts.ts";
import type { AppComposeFields } from "./recoverInputs.ts";

type ValueRule = {
  /** The empty value stands for the node's default. */
  readonly safe: RegExp;
  /** What any other value allows. */
  readonly effect: string;
  /** The value that the remedy names. */
  readonly expected: string;
  /** Whether the value lists other clusters' keys, which the caller may trust. */
  readonly namesStandbys?: true;
  readonly isFatal?: boolean;
};

export const valueRules: Readonly<Record<string, ValueRule>> = {
  TLS: {
    safe: /^attested$/,
    effect: "a host can read and change clients' requests",
    expected: "attested",
    isFatal: true,
  },
  RPC_PLAINTEXT: {
    safe: /^(refused)?$/,
    effect: "a host can pose as an RPC endpoint that has no TLS",
    expected: "refused",
    isFatal: true,
  },
  TCB_POLICY: {
    safe: /^(\s*(UpToDate|SWHardeningNeeded)\s*(,|$))*$/,
    effect: "members accept machines with known vulnerabilities",
    expected: "UpToDate,SWHardeningNeeded",
  },
  COLD_START: {
    safe: /^(all)?$/,
    effect: "one host with an old disk can lose writes in a cold start",
    expected: "all",
  },
  ACCEPT_DATA_LOSS: {
    safe: /^$/,
    effect: "a cold start may use a disk that has lost writes",
    expected: "",
  },
  DURABILITY: {
    safe: /^(fsync)?$/,
    effect: "a power failure can lose acknowledged writes",
    expected: "fsync",
    isFatal: true,
  },
  ALLOW_RESTORE: {
    safe: /^(off)?$/,
    effect: "root can fill the empty cluster with any data",
    expected: "off",
  },
  PRIVATE_BACKUP_RECIPIENTS: {
    safe: /^$/,
    effect:
      "whoever has these keys can read private state, so each must be a cluster that you trust",
    expected: "",
    namesStandbys: true,
  },
  PRIVATE_BACKUP_SIGNERS: {
    safe: /^$/,
    effect: "whoever has these keys can supply the private state of a restore",
    expected: "",
    namesStandbys: true,
  },
  DOCKER_SOCKET: {
    safe: /^$/,
    effect: "the node is root in its CVM, and users can run programs there",
    expected: "",
  },
};

export function readSettings(fields: AppComposeFields, values: ClusterValues): Settings {
  const { ROOT_PASSWORD = "", CLIENT_CA = "", BACKUP_RECIPIENTS = "", APP_OS_MISMATCH } = values;
  const { ANCHOR_EVERY_MS = "", RPC_URLS = "", RPC_QUORUM = "", CHAIN_GRACE_MS = "" } = values;
  const { PUBLIC_ROUTES = "", SITES = "" } = values;
  const { public_logs: publicLogs } = fields;
  // The rest of a URL may contain an API key.
  const rpcHosts = splitList(RPC_URLS).map((url) => URL.parse(url)?.host ?? "an invalid URL");
  const weakValues = Object.entries(valueRules).flatMap(([name, { safe }]) => {
    const value = values[name] ?? "";
    return safe.test(value) ? [] : [[name, value]];
  });
  return {
    hasRootPassword: /^(none$|scrypt:)/.test(ROOT_PASSWORD),
    hasClientAuthority: CLIENT_CA !== "",
    publicRoutes: splitList(PUBLIC_ROUTES),
    sites: splitList(SITES),
    hasPublicLogs: publicLogs === true,
    backupRecipients: splitList(BACKUP_RECIPIENTS),
    hasAnchors: ANCHOR_EVERY_MS !== "",
    rpcHosts,
    rpcQuorum: Number(RPC_QUORUM) || Math.floor(rpcHosts.length / 2) + 1,
    chainGraceMs: Number(CHAIN_GRACE_MS) || chainGraceMsDefault,
    refusesAppOsMismatch: APP_OS_MISMATCH === "refuse",
    weakValues: Object.fromEntries(weakValues),
  };
}

export function splitList(text: string): readonly string[] {
  return text.split(/[,\n]/).flatMap((entry) => entry.trim() || []);
}

/** Only the release's source shows which routes the entry `open` stands for. */
export function formatPublicRoutes(routes: readonly string[]): string {
  const open = "every route that the release's own services declare as open";
  return routes.map((route) => (route === "open" ? open : route)).join(", ");
}
