import type { Command } from "../../../scripts/lib/child.ts";

export function program(source: string, logFile: string): Command {
  return { program: process.execPath, args: ["-e", source], env: {}, logFile };
}
