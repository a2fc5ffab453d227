import type { Command } from "../../../scripts/lib/child.ts";
import { temporaryFolder } from "../../support/folders.ts";

export async function temporaryDir(): Promise<string> {
  return temporaryFolder();
}

export function program(source: string, logFile: string): Command {
  return { program: process.execPath, args: ["-e", source], env: {}, logFile };
}
