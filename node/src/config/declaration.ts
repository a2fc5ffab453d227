/** What must be declared about each variable. Texts are Markdown, and their links start at the repository's root. */
import type { z } from "zod";

export type Declaration = Source & {
  /** Reads the value, and has the default. */
  readonly schema: z.ZodType;
  /** The table of docs/reference/configuration.md that lists the variable. */
  readonly group:
    | "chain"
    | "addresses"
    | "clients"
    | "attestation"
    | "elections"
    | "disk"
    | "backups"
    | "services";
  readonly description: string;
  /** The default in words, if the schema has no value for it and "none" does not say enough. */
  readonly whenUnset?: string;
  /** What a malicious host can do with the variable, or could do if the compose file did not fix it. */
  readonly threat: string;
};

export type NamedDeclaration = Declaration & { readonly name: string };

/** The source of the value on dstack. The measured compose file fixes all values except the host's. */
type Source =
  /** The operator chooses one value for the whole cluster. */
  | { readonly setBy: "operator" }
  /** The value must match the compose file's own ports, volumes and mounts. */
  | { readonly setBy: "container" }
  /** The value is computed from the rest of the compose file. */
  | { readonly setBy: "app-compose" }
  /** `position` is the variable's place in `allowed_envs`, whose order is part of the compose hash. */
  | { readonly setBy: "host"; readonly position: number };

/** Threats that several variables share. */
export const threats = {
  fakeContract: "Show the node a fake contract.",
  weakAttestation: "Make the node accept simulators, compromised platforms and old quotes.",
  knownKeys: "Give the node keys that others know.",
  outdatedChain: "Make the node rely on an outdated view of the chain.",
  lostWrites:
    "Make the node lose writes, or delay the snapshots, checkpoints and anchors that protect them.",
  refusedWrites:
    "Make the node refuse writes while it leads. A host can already do that by providing a small CVM or disk.",
  rootAccess: "Sign in to the store as the user `root`.",
  lostBackups:
    "Send backups elsewhere while the cluster reports them as stored, or have old backups deleted.",
  wrongPorts: "Open other ports, or route connections to the wrong service.",
  overwrittenFile: "Overwrite a file.",
  otherPrograms: "Run programs in the enclave, or start and stop services and deployments.",
  wrongReputationBook: "Send reputations to the wrong contract, or drain wallets.",
  refusedClients: "Turn clients away.",
  badTiming:
    "Make the node vote against healthy leaders, perform badly as leader, or notice changes late.",
  exposedRequests: "Read client requests.",
  isolatedNode: "Cut the node off, which a host can do anyway.",
  otherDirectory: "Choose where the node writes files.",
} as const;
