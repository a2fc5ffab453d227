import type { Command } from "commander";
import { newCommand } from "../../lib/command.ts";

export function command(): Command {
  return newCommand({
    name: "new",
    description: "Makes a folder with a service of your own, its test, and a Dockerfile.",
    notes: "The folder gets a copy of this package, so it works on any machine.",
    examples: [["new my-service", "then follow my-service/README.md"]],
  }).argument("<folder>", "new or empty; its name is the service's");
}
