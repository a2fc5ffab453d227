/**
 * Variables and options that users of other systems know. Each stands for one of ours, or gets a warning that names
 * ours. On dstack none reaches a node: its compose file passes on only our own names.
 */
import type { Environment } from "./values.ts";

const aliases: Readonly<Record<string, string>> = {
  BLOCKCHAIN_PROVIDER: "RPC_URLS",
  BSC_RPC_URL: "RPC_URLS",
  P2P_PORT: "PEER_PORT",
  MEMORY_MB: "CAPACITY_MEMORY_MB",
  API_HOST: "HTTP_HOST",
  API_PORT: "HTTP_PORT",
  WEB_PORT: "HTTP_PORT",
};

const bySource = "each source of events has its own";
/** No aliases: these mean something else here, or would have the node pay for calls to a foreign contract. */
const advice: Readonly<Record<string, string>> = {
  START_BLOCK: `${bySource} \`startBlock\`, see docs/services.md`,
  CONTRACT_ABI_PATH: `${bySource} \`abi\`, see docs/services.md`,
  JOB_MANAGER_CONTRACT_ADDRESS:
    "`dstack-cluster job post` has the cluster follow its JobBook, see docs/jobs.md",
  ENABLE_EVENT_INDEXING: "events are followed unless SERVICES_OFF has `events`",
  INDEXER_POLL_INTERVAL:
    "events are read as blocks come, and the membership contract by CHAIN_POLL_MS",
  NODE_REPUTATION_CONTRACT_ADDRESS: "set REPUTATION_BOOK to a ReputationBook",
  OPBNB_RPC_URL: "set REPUTATION_RPC_URLS, beside REPUTATION_BOOK",
  STARKNET_RPC_URL: "set RPC_URLS to endpoints of an EVM chain",
  NETWORK: "RPC_URLS chooses the chain",
  ENVIRONMENT: "a node has no modes; LOG_LEVEL=debug logs more",
  ADMIN_WALLET_PRIVATE_KEY: "wallets are derived in the enclave (WALLET_SECRET); remove this key",
  NATS_URL: "workers get their jobs from the nodes, see docs/jobs.md",
  BETANET_URL: "members relay by themselves, see docs/oblivious-requests.md",
};

export const otherNames: readonly string[] = [...Object.keys(aliases), ...Object.keys(advice)];

export type Translated = { readonly set: Environment; readonly warnings: readonly string[] };

/**
 * Our own name wins. An alias with an unfit value is no error, as it may belong to another program: Kubernetes sets
 * API_PORT to a URL beside a service named `api`. Values are never repeated.
 */
export function withOwnNames(
  given: Environment,
  fits: (name: string, value: string) => boolean,
): Translated {
  const set = { ...given };
  const warnings: string[] = [];
  for (const [alias, own] of Object.entries(aliases)) {
    const value = given[alias];
    if (value === undefined || value === set[own]) continue;
    if (set[own] !== undefined) warnings.push(`${alias}: ignored, as ${own} is set`);
    else if (!fits(own, value)) warnings.push(`${alias}: ignored; expected a value for ${own}`);
    else {
      set[own] = value;
      warnings.push(`${alias}: read as ${own}`);
    }
  }
  for (const [name, instead] of Object.entries(advice)) {
    if (given[name] !== undefined) warnings.push(`${name}: ignored; ${instead}`);
  }
  return { set, warnings };
}

const options: Readonly<Record<string, string>> = {
  "--memory": "CAPACITY_MEMORY_MB",
  "--port": "PEER_PORT",
  "--web-port": "HTTP_PORT",
};

/** The variables that a node's command line sets. They win over the environment. */
export function variablesIn(args: readonly string[]): Translated {
  const set: Record<string, string> = {};
  const warnings: string[] = [];
  const words = args.flatMap((arg) => /^(--[^=]+)=(.*)$/s.exec(arg)?.slice(1) ?? arg);
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const name = Object.hasOwn(options, word) ? options[word] : undefined;
    if (name !== undefined) set[name] = words.shift() ?? "";
    else if (word === "--debug") Object.assign(set, { LOG_LEVEL: "debug" });
    else if (word.startsWith("-")) {
      warnings.push(
        `${word}: unknown option; expected ${Object.keys(options).join(", ")} or --debug`,
      );
    }
  }
  return { set, warnings };
}
