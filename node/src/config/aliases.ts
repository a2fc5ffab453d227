/**
 * Names of variables and options that users know from other systems. Each is either an alias for one of our variables,
 * or causes a warning that says what to use instead. On dstack these names never reach a node, because its compose file
 * passes on only our own variables.
 */
import { findConflicts } from "./conflicts.ts";
import { isLoopback } from "./rpcUrls.ts";
import { schema } from "./schema.ts";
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

/** Aliases that count only together, because an address means nothing without its chain. */
const reputationAliases: Readonly<Record<string, string>> = {
  NODE_REPUTATION_CONTRACT_ADDRESS: "REPUTATION_BOOK",
  OPBNB_RPC_URL: "REPUTATION_RPC_URLS",
};

const perSourcePrefix = "each source of events has its own";
/**
 * Variables that only cause a warning. They are not aliases, because they mean something else here, or would make the
 * node pay for calls to an unrelated contract.
 */
const advice: Readonly<Record<string, string>> = {
  START_BLOCK: `${perSourcePrefix} \`startBlock\`, see docs/build/effects-and-events.md#events-of-contracts`,
  CONTRACT_ABI_PATH: `${perSourcePrefix} \`abi\`, see docs/build/effects-and-events.md#events-of-contracts`,
  JOB_MANAGER_CONTRACT_ADDRESS:
    "`dstack-cluster job post` makes the cluster follow its JobBook, see docs/optional/jobs.md",
  ENABLE_EVENT_INDEXING:
    "jobs need events; to turn both off, set SERVICES_OFF=events,workers,jobs,governance,reputation and unset DATABASE_URL",
  INDEXER_POLL_INTERVAL:
    "events are read as blocks arrive, and CHAIN_POLL_MS sets how often the membership contract is polled",
  STARKNET_RPC_URL: "set RPC_URLS to endpoints of an EVM chain",
  NETWORK: "RPC_URLS chooses the chain",
  ENVIRONMENT: "a node has no modes; LOG_LEVEL=debug logs more",
  ADMIN_WALLET_PRIVATE_KEY: "wallets are derived in the enclave (WALLET_SECRET); remove this key",
  NATS_URL: "only the NATS bridge connects to NATS, see docs/optional/jobs.md#example-workers",
  BETANET_URL: "members relay requests themselves, see docs/build/http.md#oblivious-requests",
};

export const otherSystemsVariableNames: readonly string[] = [
  ...Object.keys(aliases),
  ...Object.keys(reputationAliases),
  ...Object.keys(advice),
];

export type ResolvedVariables = {
  readonly variables: Environment;
  readonly warnings: readonly string[];
};

/**
 * Copies the value of each alias to our own variable, unless that variable is already set. An alias with an invalid
 * value is not an error, as it may belong to another program: Kubernetes sets API_PORT to a URL if there is a service
 * named `api`. Warnings never include values.
 */
export function resolveAliases(environment: Environment): ResolvedVariables {
  const variables = { ...environment };
  const warnings: string[] = [];
  for (const [alias, canonical] of Object.entries(aliases)) {
    const value = environment[alias];
    if (value === undefined || value === variables[canonical]) continue;
    if (variables[canonical] !== undefined)
      warnings.push(`${alias}: ignored, as ${canonical} is set`);
    else if (!isValid(canonical, value))
      warnings.push(`${alias}: ignored; expected a value for ${canonical}`);
    else {
      variables[canonical] = value;
      warnings.push(`${alias}: read as ${canonical}`);
    }
  }
  for (const [name, hint] of Object.entries(advice)) {
    if (environment[name] !== undefined) warnings.push(`${name}: ignored; ${hint}`);
  }
  const withBook = resolveReputationAliases(variables);
  const withEndpoints = deriveLocalEndpoints(withBook.variables);
  return {
    variables: withEndpoints.variables,
    warnings: [...warnings, ...withBook.warnings, ...withEndpoints.warnings],
  };
}

function isValid(name: string, value: string | undefined): boolean {
  return schema.shape[name as keyof typeof schema.shape].safeParse(value).success;
}

/** An invalid value of these variables is ignored with a warning, and never keeps a node from starting. */
function resolveReputationAliases(environment: Environment): ResolvedVariables {
  const pairs = Object.entries(reputationAliases);
  const given = pairs.filter(([alias]) => environment[alias] !== undefined);
  const variables = {
    ...environment,
    ...Object.fromEntries(given.map(([alias, canonical]) => [canonical, environment[alias]])),
  };
  const ignore = (reason: string) => ({
    variables: environment,
    warnings: given.map(([alias]) => `${alias}: ignored${reason}`),
  });
  const nativeName = Object.values(reputationAliases).find(
    (name) => environment[name] !== undefined,
  );
  if (nativeName !== undefined) return ignore(`, as ${nativeName} is set`);
  if (given.length < pairs.length) {
    return ignore(`; expected both ${Object.keys(reputationAliases).join(" and ")}`);
  }
  const isUsable =
    pairs.every(([alias, canonical]) => isValid(canonical, environment[alias])) &&
    findConflicts(schema, variables).length <= findConflicts(schema, environment).length;
  if (!isUsable) return ignore("; expected the address of a ReputationBook, and an https URL");
  const warnings = pairs.map(([alias, canonical]) => `${alias}: read as ${canonical}`);
  return { variables, warnings };
}

/**
 * Canteen's settings have ports, but no addresses. If its chain is on this machine, the other members are too. A node
 * with any address of its own is left alone.
 */
function deriveLocalEndpoints(environment: Environment): ResolvedVariables {
  const { BLOCKCHAIN_PROVIDER: provider = "", RPC_URLS } = environment;
  const ports = schema.pick({ HTTP_PORT: true, PEER_PORT: true }).safeParse(environment).data;
  const addressNames = ["ENDPOINT", "PEER_ENDPOINT", "HTTP_HOST", "PEER_HOST", "GATEWAY_DOMAIN"];
  const isLocal = provider === RPC_URLS && provider.split(",").every(isLoopback);
  if (
    !isLocal ||
    ports === undefined ||
    addressNames.some((name) => environment[name] !== undefined)
  ) {
    return { variables: environment, warnings: [] };
  }
  return {
    variables: {
      ...environment,
      ENDPOINT: `http://127.0.0.1:${ports.HTTP_PORT}`,
      PEER_ENDPOINT: `127.0.0.1:${ports.PEER_PORT}`,
    },
    warnings: [
      "ENDPOINT and PEER_ENDPOINT: not set; using 127.0.0.1, as BLOCKCHAIN_PROVIDER is on this machine",
    ],
  };
}

const options: Readonly<Record<string, string>> = {
  "--memory": "CAPACITY_MEMORY_MB",
  "--port": "PEER_PORT",
  "--web-port": "HTTP_PORT",
};

/** Maps each alias, and each option that takes a value, to its variable. */
export const otherNames: Readonly<Record<string, string>> = {
  ...aliases,
  ...reputationAliases,
  ...options,
};

/** Returns the variables that a node's command line sets. They take precedence over the environment. */
export function parseArguments(args: readonly string[]): ResolvedVariables {
  const variables: Record<string, string> = {};
  const warnings: string[] = [];
  const words = args.flatMap((arg) => /^(--[^=]+)=(.*)$/s.exec(arg)?.slice(1) ?? arg);
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    const name = Object.hasOwn(options, word) ? options[word] : undefined;
    if (name !== undefined) variables[name] = words.shift() ?? "";
    else if (word === "--debug") Object.assign(variables, { LOG_LEVEL: "debug" });
    else if (word.startsWith("-")) {
      warnings.push(
        `${word}: unknown option; expected ${Object.keys(options).join(", ")} or --debug`,
      );
    }
  }
  return { variables, warnings };
}
