/** Lets the installed Compose read a Compose file, so that variables, `.env`, `extends` and profiles work as they do there. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { UsageError } from "../../../lib/command.ts";
import { hideVariablesNamedIn } from "../../../lib/terminal.ts";
import { requireFewAliases } from "./aliases.ts";
import { addVariableSources } from "./variableSources.ts";

const outputBytesMax = 64 * 2 ** 20;
/** Compose has no limit of its own, and also reads files that are not checked here, such as those of `include`. */
const composeMsMax = 30_000;
/** Matches JSON. Compose does not take a carriage return alone for the end of a line. */
const variableAfterReturn = /(?<!\\)\\r([A-Z_][A-Z0-9_]*)=/;
const limitProblems: Readonly<Record<string, string>> = {
  ETIMEDOUT: `Compose has not read it in ${composeMsMax / 1_000} s`,
  ENOBUFS: `Compose expands it to more than ${outputBytesMax / 2 ** 20} MiB`,
};

/**
 * @param path the file, or `-` to pass `text` instead
 * @returns `json`: the project; `warnings`: lines for the user, such as about a variable that is not set
 * @throws UsageError if Compose is not installed, or refuses the file
 */
export function resolveComposeFile(path: string, text: string) {
  requireFewAliases(path, text);
  hideVariablesNamedIn(text);
  if (path === "-") return runCompose([path], text);
  const { json, warnings } = runCompose([path], "");
  // `docker compose up` would merge this file in, but not when it is given --file.
  const override = path.replace(/(?<=(^|[/\\])(docker-)?compose)\.(?=ya?ml$)/, ".override.");
  if (override !== path && existsSync(override)) {
    warnings.push(
      `${override} is not read. For both files, pipe \`docker compose config\` to --file -`,
    );
  }
  return { json: addVariableSources(json, (file) => runCompose([path, "-"], file).json), warnings };
}

/** @param input the content of the file `-` */
function runCompose(paths: readonly [string, ...string[]], input: string) {
  const [path] = paths;
  // Compose is a child of `docker`, and may outlive it. In a process group of their own, both can be killed.
  const options = { detached: true, timeout: composeMsMax, killSignal: "SIGKILL" } as const;
  const { error, pid, status, stdout, stderr } = spawnSync(
    "docker",
    ["compose", ...paths.flatMap((each) => ["--file", each]), "config", "--format", "json"],
    { ...options, input, encoding: "utf8", maxBuffer: outputBytesMax },
  );
  const exceeded = limitProblems[(error as NodeJS.ErrnoException | undefined)?.code ?? ""];
  if (exceeded !== undefined) {
    killGroup(pid);
    throw new UsageError(`--file ${path}: ${exceeded}; expected a smaller project`);
  }
  if (status === null || /not a docker command|unknown (flag|command)/.test(stderr)) {
    throw new UsageError(
      `--file ${path}: this is not JSON, so it needs \`docker compose\`, which does not run here. ` +
        "Install it, or pass what `docker compose config --format json` prints on another machine",
      { cause: error },
    );
  }
  const messages = stderr.split("\n").filter(Boolean).map(withoutLogFields);
  if (status !== 0)
    throw new UsageError(`--file ${path}: Compose refuses it: ${messages.join("\n")}`);
  const warnings = [...new Set(messages)].map((message) => `Compose: ${message}`);
  const [, lostName] = variableAfterReturn.exec(stdout) ?? [];
  if (lostName !== undefined) {
    warnings.push(
      `Compose read ${lostName} as part of another variable: expected line feeds in its env_file, not carriage returns`,
    );
  }
  return { json: stdout, warnings };
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // All its processes have ended.
  }
}

/** Into a pipe, Compose logs lines such as `time="…" level=warning msg="…"`. */
function withoutLogFields(line: string): string {
  return /^time=.* msg="(.*)"$/.exec(line)?.[1]?.replace(/\\(["\\])/g, "$1") ?? line;
}
