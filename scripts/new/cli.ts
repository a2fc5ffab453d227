import type { Command } from "commander";
import { newCommand } from "../lib/command.ts";

export function command(): Command {
  return newCommand({
    name: "new",
    description: "Creates a folder with a new service, its web page, its test, and a Dockerfile.",
    notes: "The folder gets a copy of this package, so it works on any machine.",
    examples: [["new my-service", "then follow my-service/README.md"]],
  }).argument("<folder>", "a new or empty folder; its name becomes the service's name");
}
