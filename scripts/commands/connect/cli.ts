/** The options of `connect`: those of `verify`, and where to listen. */
import type { Command } from "commander";
import { newCommand } from "../../lib/command.ts";
import { wholeNumber } from "../../lib/wholeNumber.ts";
import { type VerifyOptions, verifyOptionsOf, withVerifyOptions } from "../verify/cli.ts";
import type { IdentityFiles } from "./identity.ts";

export type ConnectOptions = VerifyOptions & {
  readonly port: number;
  /** null: members get no certificate. */
  readonly identity: IdentityFiles | null;
};
type Parsed = { readonly port: number } & Partial<IdentityFiles>;

/** etcd's own port. */
const portOfEtcd = 2_379;

const notes = `
It listens on 127.0.0.1 alone, for HTTP/1.1 and gRPC without TLS, and hands each connection to the next member that
has passed \`verify\`, by the TLS key in its quote. It verifies again when a member has started anew, and every few
minutes: a member that no longer passes loses its connections.

With --cert and --key it shows members a certificate, as \`admission\` writes it: then every program of this machine
that speaks with it is that user. The files are read again for each connection.
`;

/** @throws UsageError; HelpWanted for `--help` */
export function parseConnectOptions(args: readonly string[]): ConnectOptions {
  const connect = command().parse(args, { from: "user" });
  const { port, cert, key } = connect.opts<Parsed>();
  if ((cert === undefined) !== (key === undefined)) {
    connect.error("error: expected --cert and --key together");
  }
  const identity = cert === undefined || key === undefined ? null : { cert, key };
  // One member that is down must not cut clients off from the others.
  return { ...verifyOptionsOf(connect), port, identity, quorum: true, verbose: false };
}

export function command(): Command {
  const connect = newCommand({
    name: "connect",
    description:
      "A local proxy: verifies a cluster's members, and forwards connections to their enclaves.",
    notes,
    examples: [
      ["connect 0x… --rpc https://eth.example", "then: etcdctl get greeting"],
      ["connect --root dev --port 2400", "to the local cluster, after `start --tls`"],
      ["connect 0x… --cert workload.pem --key workload-key.pem", "as a workload"],
    ],
    ends: ["it was stopped", "no quorum passes, or the chain cannot say"],
  });
  return withVerifyOptions(connect)
    .option("--port <port>", "where to listen", (text) => wholeNumber(text, 1, 65_535), portOfEtcd)
    .option("--cert <file>", "a client certificate to sign in with")
    .option("--key <file>", "the certificate's private key");
}
