/** The options of a tunnel to a cluster, or to the node in the same CVM. */
import type { VerifyOptions } from "../verify/options.ts";
import type { IdentityFiles } from "./identity.ts";

export type ConnectOptions = VerifyOptions & {
  readonly port: number;
  /** null: members get no certificate. */
  readonly identity: IdentityFiles | null;
  /** null: it leads to all members that pass. */
  readonly own: OwnOptions | null;
};

export type OwnOptions = {
  /** The port of the node on this machine. */
  readonly nodePort: number;
  /** undefined: dstack's own guest agent. */
  readonly agent: string | undefined;
  readonly secrets: readonly string[];
  readonly secretsDir: string;
};
