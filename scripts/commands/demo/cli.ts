/** The options of `demo`. */
import { type Command, InvalidArgumentError } from "commander";
import { newCommand } from "../../lib/command.ts";

export type DemoOptions = {
  /** As for `job post`. Without an image, the job is a WebAssembly module. */
  readonly image?: string;
};

export function command(): Command {
  return newCommand({
    name: "demo",
    description:
      "Shows a story from its beginning to its end, on a cluster of its own that is gone afterwards. `work`: a job with " +
      "an input is funded on a chain, done by a worker, confirmed, and paid by proof alone, while the leader is killed twice.",
    examples: [["demo work", "in about a minute"]],
    ends: ["it succeeded", "it did not"],
  })
    .argument("<story>", "work", story)
    .option(
      "--image <name@sha256:…>",
      "has the job run as a container that counts words with `wc -w`; sha256:… is one that this machine has",
    );
}

function story(text: string): string {
  if (text === "work") return text;
  throw new InvalidArgumentError("Expected work.");
}
