/** `admission`: has a cluster's store accept a workload as a user by its quote, and writes its certificate. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Command, Option } from "commander";
import { makeFolder } from "../../node/src/folder.ts";
import { EnclaveError } from "../../node/src/tee/keyProof.ts";
import { folder, httpUrl } from "../lib/arguments.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";
import { admit } from "../target/admit.ts";
import { findMember } from "../target/find.ts";
import { guestSocket, layoutOf } from "../target/layout.ts";
import { type ClusterOptions, withClusterOptions, withUrlArgument } from "../target/options.ts";
import { readRecord } from "../target/record.ts";

type Parsed = ClusterOptions & {
  readonly dir: string;
  readonly agent?: string;
};

export function command(): Command {
  const admission = newCommand({
    name: "admission",
    description:
      "Inside a CVM: proves by a quote what runs here, and writes a key and a certificate for an hour, by which " +
      "the cluster's store knows it as the user APP_ID/COMPOSE_HASH.",
    notes: "Run it again before the hour is over. The key never leaves this machine.",
    examples: [
      ["admission https://node.example --dir /run/store", "workload.pem and workload-key.pem"],
      [
        "admission https://127.0.0.1:8081 --agent .cluster/sockets/node1/dstack.sock",
        "by the local cluster",
      ],
    ],
    ends: ["admitted", "refused: no such user, or not a machine that the cluster accepts"],
  });
  return withClusterOptions(admission, { rpc: null })
    .argument("[url]", "the same as --url: the URL of a node that speaks TLS", httpUrl)
    .option("--dir <folder>", "where the two files go", folder, ".")
    .addOption(
      new Option("--agent <endpoint>", "the guest agent, if not dstack's own").env(
        "DSTACK_SIMULATOR_ENDPOINT",
      ),
    );
}

export async function main(args: readonly string[]): Promise<Result> {
  const admission = command().parse(args, { from: "user" });
  const options = withUrlArgument(admission.opts<Parsed>(), admission.args[0]);
  const { dir, agent, contract, dataDir } = options;
  const node = new URL(await findMember(options));
  const { user, certificate, key } = await admit(node, { agent, contract }).catch((error) => {
    const isAway = error instanceof EnclaveError && error.fault.code === "enclave.unreachable";
    if (!isAway || agent !== undefined) throw error;
    throw new Error(`${error.message}; ${agentExpected(dataDir)}`, { cause: error });
  });
  await makeFolder(dir);
  const [certificateFile, keyFile] = [join(dir, "workload.pem"), join(dir, "workload-key.pem")];
  await writeFile(keyFile, key, { mode: 0o600 });
  await writeFile(certificateFile, certificate);
  const document = { user, certificate: certificateFile, key: keyFile };
  return { exitCode: exitCodes.done, document, text: `${user}\n${certificateFile}\n${keyFile}` };
}

/** Outside of CVMs, only the local cluster has a guest agent. */
function agentExpected(dataDir: string): string {
  const record = readRecord(layoutOf(dataDir).record);
  const [node] = record?.nodes ?? [];
  if (record === null || node === undefined) return "expected a CVM, or --agent";
  const socket = guestSocket(record.socketDir, `node${node.number}`);
  return `expected a CVM, or on this machine --agent ${socket}`;
}
