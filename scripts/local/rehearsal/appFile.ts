/** Finds the sidecar in an app's Compose file. */
import { parse, parseAllDocuments } from "yaml";
import { z } from "zod";
import { readText } from "../../../node/src/lib/textFile.ts";
import { UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { findForeignUrl, splitOption } from "./foreignUrls.ts";
import type { RunningRehearsal } from "./running.ts";

export type AppFile = {
  readonly text: string;
  /** The sidecar's options. */
  readonly command: readonly string[];
  /** The sidecar's RPC_KEYS. */
  readonly rpcKeys: string;
};

const serviceSchema = z.object({
  command: z.unknown().optional(),
  environment: z.unknown().optional(),
});
const fileSchema = z.object({ services: z.record(z.string(), serviceSchema) });
const commandSchema = z.union([
  z.array(z.string()),
  z
    .string()
    .regex(/^[^'"\\]*$/)
    .transform((line) => line.trim().split(/\s+/)),
]);

/**
 * @param variables the variables that the CVM is deployed with
 * @throws UsageError, also if the sidecar could reach anything but the rehearsal
 */
export function readAppFile(
  path: string,
  rehearsal: Pick<RunningRehearsal, "rpc" | "basePort">,
  variables: NodeJS.ProcessEnv,
): AppFile {
  try {
    const text = readText(path);
    const { command, environment } = findSidecar(text);
    const problem = findForeignUrl(rehearsal, command.flatMap(splitOption));
    if (problem !== null) throw new Error(`its sidecar runs in a rehearsal, ${problem}`);
    return { text, command, rpcKeys: readRpcKeys(environment, variables) };
  } catch (cause) {
    throw new UsageError(`--compose ${path}: ${describeError(cause)}`, { cause });
  }
}

function findSidecar(text: string) {
  if (parseAllDocuments(text).length > 1)
    throw new Error("it has several YAML documents: expected one, so remove each further `---`");
  const file = fileSchema.safeParse(parse(text, { merge: true }));
  if (!file.success) throw new Error("expected a Compose file with `services`");
  const sidecars = Object.values(file.data.services).filter(({ command }) =>
    [command]
      .flat()
      .some((words) => typeof words === "string" && /(^|\s)--attest(\s|$)/.test(words)),
  );
  const [sidecar] = sidecars;
  if (sidecar === undefined || sidecars.length > 1) {
    throw new Error(
      `expected one service with --attest in its command, as in docs/sidecar.md, and found ${sidecars.length}`,
    );
  }
  const { data: command } = commandSchema.safeParse(sidecar.command);
  if (command === undefined)
    throw new Error("expected the sidecar's command as a list of strings, such as --contract=0x…");
  const unmeasured = command.find((word) => word.includes("$"));
  if (unmeasured !== undefined)
    throw new Error(
      `the compose hash does not cover the variable in ${unmeasured}: expected its value in the file`,
    );
  return { command, environment: sidecar.environment };
}

/** Compose takes a mapping or a list, and passes on a variable that has no value. */
function readRpcKeys(environment: unknown, variables: NodeJS.ProcessEnv): string {
  const entries = Array.isArray(environment)
    ? environment.map((entry) => String(entry).split("="))
    : Object.entries(Object(environment));
  const [, value] = entries.find(([name]) => name === "RPC_KEYS") ?? ["", ""];
  return String(value ?? "$RPC_KEYS").replace(
    /\$(\w+)|\$\{(\w+)(?::?-([^}]*))?[^}]*\}/g,
    (_, bare, braced, fallback = "") => variables[bare ?? braced] || fallback,
  );
}
