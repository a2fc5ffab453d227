/** `admission`: authenticates a workload to a cluster's store by its quote, and writes its client certificate. */
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Command, Option } from "commander";
import { EnclaveError } from "../../node/src/tee/keyProof.ts";
import { admit } from "../clusterAccess/admit.ts";
import { findMembers } from "../clusterAccess/find.ts";
import { createLayout, guestSocket } from "../clusterAccess/layout.ts";
import {
  type ClusterOptions,
  withClusterOptions,
  withUrlArgument,
} from "../clusterAccess/options.ts";
import { readRecord } from "../clusterAccess/record.ts";
import { signInAtAnyMember } from "../clusterAccess/signIn.ts";
import { folder, httpUrl } from "../lib/arguments.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";

type ParsedOptions = ClusterOptions & {
  readonly dir: string;
  readonly agent?: string;
};

export function command(): Command {
  const admission = newCommand({
    name: "admission",
    description:
      "Inside a CVM, attests this workload and writes a key and a one-hour certificate, with which " +
      "it signs in to the cluster's store as the user APP_ID/COMPOSE_HASH.",
    notes: "Run it again before the certificate expires. The key never leaves this machine.",
    examples: [
      [
        "admission https://node.example --dir /run/store",
        "writes workload.pem and workload-key.pem",
      ],
      [
        "admission https://127.0.0.1:8081 --agent .cluster/sockets/node1/dstack.sock",
        "signs in to the local cluster",
      ],
    ],
    exitMeanings: [
      "admitted",
      "refused: unknown user, or the cluster does not accept this machine",
    ],
  });
  return withClusterOptions(admission, { rpc: null })
    .argument("[url]", "the same as --url: the URL of a node with TLS enabled", httpUrl)
    .option("--dir <folder>", "where to write the key and the certificate", folder, ".")
    .addOption(
      new Option("--agent <endpoint>", "the guest agent's endpoint (default: dstack's socket)").env(
        "DSTACK_SIMULATOR_ENDPOINT",
      ),
    );
}

export async function main(args: readonly string[]): Promise<Result> {
  const admission = command().parse(args, { from: "user" });
  const options = withUrlArgument(admission.opts<ParsedOptions>(), admission.args[0]);
  const { dir, agent, contract, dataDir } = options;
  const admitted = signInAtAnyMember(await findMembers(options), (member, signal) =>
    admit(new URL(member), { agent, contract, signal }),
  );
  const { user, certificate, key } = await admitted.catch((error) => {
    const isUnreachable =
      error instanceof EnclaveError && error.fault.code === "enclave.unreachable";
    if (!isUnreachable || agent !== undefined) throw error;
    throw new Error(`${error.message}; ${suggestAgent(dataDir)}`, { cause: error });
  });
  await mkdir(dir, { recursive: true });
  const [certificateFile, keyFile] = [join(dir, "workload.pem"), join(dir, "workload-key.pem")];
  await writeFile(keyFile, key, { mode: 0o600 });
  await writeFile(certificateFile, certificate);
  const document = { user, certificate: certificateFile, key: keyFile };
  return { exitCode: exitCodes.success, document, text: `${user}\n${certificateFile}\n${keyFile}` };
}

/** Suggests a value for `--agent`. Outside a CVM, only the local cluster has a guest agent. */
function suggestAgent(dataDir: string): string {
  const record = readRecord(createLayout(dataDir).record);
  const [node] = record?.nodes ?? [];
  if (record === null || node === undefined) return "run this inside a CVM, or pass --agent";
  const socket = guestSocket(record.socketDir, `node${node.number}`);
  return `run this inside a CVM, or for the local cluster pass --agent ${socket}`;
}
