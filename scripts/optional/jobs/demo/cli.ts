/** The options of `demo`. */
import { type Command, InvalidArgumentError } from "commander";
import { newCommand } from "../../../lib/command.ts";

export type DemoOptions = {
  /** The same as `--image` of `job post`. Without an image, the job is a WebAssembly module. */
  readonly image?: string;
};

export function command(): Command {
  return newCommand({
    name: "demo",
    description:
      "Runs a scenario end to end on a temporary cluster. In `work`, a job with " +
      "an input is funded on a chain, run by a worker, confirmed, and paid against a proof, while the leader is killed twice.",
    examples: [["demo work", "takes about a minute"]],
    exitMeanings: ["the demo succeeded", "it failed"],
  })
    .argument("<scenario>", "the scenario to run: work", parseScenario)
    .option(
      "--image <name@sha256:…>",
      "run the job as a container that counts words with `wc -w`; a bare sha256:… names a local image",
    );
}

function parseScenario(text: string): string {
  if (text === "work") return text;
  throw new InvalidArgumentError("Expected work.");
}
