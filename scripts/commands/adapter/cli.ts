/** The options of `adapter`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { cid, description } from "../../../node/src/services/jobs/schema.ts";
import { wei, wholeNumber } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import type { Program } from "../../operations/adapter/program.ts";
import type { Where } from "../../operations/jobs/open.ts";
import { withCluster } from "../job/cli.ts";

export type AdapterOptions = Where &
  Program & {
    readonly port: number;
    readonly origin: readonly string[];
    /** In wei. */
    readonly budget?: bigint;
  };

const notes = `
It listens on 127.0.0.1 alone, and every program of this machine may use its key there. Web pages may not, unless
--origin names them. One adapter is one address, so each creator, worker or device needs its own.

It signs: registering a worker or device, heartbeats, posting, assigning, completing and cancelling a job, and changing
its status. Fields that the cluster has no place for come back under "ignored". Reads are passed on. Answers get the
client's names of fields.

A job with a reward is funded on the chain. Rewards and their gas count against --budget, which begins anew with each
start; the gas of the last job may exceed it. \`job settle\` refunds a job that was cancelled or has expired.

A post with the chain_job_id or Idempotency-Key of one since the start is not paid again. Any other repeat is.
Ctrl-C waits for posts that are paid. If a kill leaves one without its description, the next start names it.

A worker is present while it asks for available jobs with its ?worker_address. The adapter renews its claims until their
deadlines, even if the client has ended, and settles its earnings. A worker's own quality_score does not count: the job
is paid after an hour, or once its creator completes it too.
`;

export function command(): Command {
  const adapter = newCommand({
    name: "adapter",
    description:
      "A local server for an unchanged client of an earlier system: translates its calls, and signs them with a key.",
    notes,
    examples: [
      ["adapter --key worker.key", "for a worker that calls http://localhost:8000"],
      ["adapter --image …@sha256:… --budget 2", "posts jobs for up to two ether in all"],
      ["adapter --origin http://localhost:3000", "for a frontend"],
    ],
    ends: ["it was stopped", "it could not begin"],
  });
  return withCluster(adapter)
    .option("--key <file>", "the owner's private key; created if there is none", "adapter.key")
    .option("--port <port>", "where to listen", (text) => wholeNumber(text, 1, 65_535), 8_000)
    .option("--budget <coins>", "the most that it spends on jobs (default: nothing)", wei)
    .option("--image <name@sha256:…>", "that its jobs run; a worker sees only such jobs", image)
    .addOption(
      new Option("--module <cid>", "or a module of WebAssembly that the members keep")
        .argParser(moduleCid)
        .conflicts("image"),
    )
    .addOption(
      new Option("--origin <url>", "whose web pages may use the key; repeatable")
        .argParser(origins)
        .default([], "none"),
    );
}

function image(text: string): string {
  if (description.shape.image.safeParse(text).success) return text;
  throw new InvalidArgumentError("Expected an image by digest, name@sha256:….");
}

function moduleCid(text: string): string {
  if (cid.safeParse(text).success) return text;
  throw new InvalidArgumentError("Expected a CID, as POST /api/v1/content answers it.");
}

function origins(text: string, before: readonly string[]): readonly string[] {
  if (/^https?:/.test(text) && URL.parse(text)?.origin === text) return [...before, text];
  throw new InvalidArgumentError("Expected an origin such as http://localhost:3000.");
}
