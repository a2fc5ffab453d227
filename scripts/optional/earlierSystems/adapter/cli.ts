/** The options of `adapter`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { cid, description } from "../../../../node/src/optional/jobs/schema.ts";
import { clusterFlags } from "../../../clusterAccess/options.ts";
import { wei, wholeNumber } from "../../../lib/arguments.ts";
import { newCommand } from "../../../lib/command.ts";
import { groupOptions, type OptionGroups } from "../../../lib/optionGroups.ts";
import { withCluster } from "../../clientOptions.ts";
import type { SigningJobsOptions } from "../../jobs/open.ts";
import type { Program } from "./program.ts";

export type AdapterOptions = SigningJobsOptions &
  Program & {
    readonly port: number;
    readonly ipfsPort?: number;
    /** The folder for the records of payments. */
    readonly payments?: string;
    readonly origin: readonly string[];
    /** The maximum to spend on jobs, in wei. */
    readonly budget?: bigint;
    readonly mayJoin?: boolean;
  };

const notes = `
It listens only on 127.0.0.1, where every local program can use its key. Web pages cannot, unless --origin allows
them. An adapter signs as one address, so each creator or worker needs its own.

It signs: registering a worker or device, heartbeats, posting, assigning, completing and cancelling a job, and changing
its status. Unsupported fields are returned under "ignored". Reads are forwarded. Responses use the client's
field names.

A job with a reward is funded on the chain. Rewards and their gas count against --budget, which resets at each
start; the gas of the last request may exceed it. \`job settle\` refunds a job that was cancelled or has expired.

Each payment is recorded in --payments before it is sent. A post that repeats a chain_job_id or Idempotency-Key is not
paid again, even after a kill: it gets the same job, or 409 with the job's id if the adapter has returned that job since
its start. A post with neither is a new job, unless an equal one was paid but got no response. The next start finishes
a post that was paid but interrupted. A post without a reward pays nothing, and is always a new job.

If two adapters use one key at the same moment, one may respond with 503. It has paid nothing, so repeat the request.

A worker is online while it polls for available jobs, after signing in or with its ?worker_address. The adapter renews
its claims until their deadlines, even if the client has exited, and settles its earnings. A worker's own quality_score
is ignored: the job is paid after an hour, or once its creator completes it too.

VeriFrame's sign-in is answered, but it is not authentication: no signature is verified, any address may sign in, and no
call needs a token. Whoever signs in acts, pays and is paid as the adapter's address. Files that are sent to IPFS's
/api/v0/add are stored in the cluster.

For Fog Compute it also stakes, unstakes, proposes and votes. The gas counts against --budget, and so does each staked
token, as one coin. Under /fog, responses have Fog Compute's form even where ours differs. Names of jobs and devices are
kept in <key>.fog.json.
`;

const optionGroups: OptionGroups = {
  "The local server": ["--port", "--ipfs-port", "--origin", "--may-join"],
  "Jobs and payments": ["--key", "--budget", "--payments", "--image", "--module"],
  "Finding the cluster": [...clusterFlags, "--token"],
};

export function command(): Command {
  const adapter = newCommand({
    name: "adapter",
    description:
      "Runs a local server for unmodified legacy clients. It translates their requests and signs them with a key.",
    notes,
    examples: [
      ["adapter --key worker.key", "for a worker that calls http://localhost:8000"],
      ["adapter --image …@sha256:… --budget 2", "spends at most two ether on jobs"],
      ["adapter --origin http://localhost:3000", "for a frontend"],
    ],
    exitMeanings: ["stopped", "failed to start"],
  });
  withCluster(adapter)
    .option("--key <file>", "the owner's private key; created if missing", "adapter.key")
    .option("--port <port>", "the port to listen on", (text) => wholeNumber(text, 1, 65_535), 8_000)
    .option(
      "--ipfs-port <port>",
      "a second port to listen on; VeriFrame's frontend uploads files to 5001",
      (text) => wholeNumber(text, 1, 65_535),
    )
    .option("--may-join", 'let Fog Compute\'s "Deploy Node" add a node to the cluster of `start`')
    .option(
      "--payments <dir>",
      "where payments are recorded (default: <key>.payments, or under ~/.local/state if the key's folder is read-only)",
    )
    .option(
      "--budget <coins>",
      "the maximum to spend on jobs, stakes and votes (default: 0)",
      parseBudget,
    )
    .option(
      "--image <name@sha256:…>",
      "the image that jobs run; a worker sees only jobs with this image",
      parseImage,
    )
    .addOption(
      new Option("--module <cid>", "instead of --image: a WebAssembly module stored in the cluster")
        .argParser(parseModuleCid)
        .conflicts("image"),
    )
    .addOption(
      new Option("--origin <url>", "an origin whose web pages may use the key; repeatable")
        .argParser(collectOrigins)
        .default([], "none"),
    );
  return groupOptions(adapter, optionGroups);
}

function parseBudget(text: string): bigint {
  return /^0+(\.0+)?$/.test(text) ? 0n : wei(text);
}

function parseImage(text: string): string {
  if (description.shape.image.safeParse(text).success) return text;
  throw new InvalidArgumentError("Expected an image by digest, name@sha256:….");
}

function parseModuleCid(text: string): string {
  if (cid.safeParse(text).success) return text;
  throw new InvalidArgumentError("Expected a CID, as returned by POST /api/v1/content.");
}

function collectOrigins(text: string, previous: readonly string[]): readonly string[] {
  if (/^https?:/.test(text) && URL.parse(text)?.origin === text) return [...previous, text];
  throw new InvalidArgumentError("Expected an origin such as http://localhost:3000.");
}
