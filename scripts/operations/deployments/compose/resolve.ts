/** Lets the installed Compose read a Compose file, so that variables, `.env`, `extends` and profiles work as they do there. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { UsageError } from "../../../lib/command.ts";
import { addVariableSources } from "./variableSources.ts";

const outputBytesMax = 64 * 2 ** 20;

/**
 * @param path the file, or `-` to pass `text` instead
 * @returns `json`: the project; `warnings`: lines for the user, such as about a variable that is not set
 * @throws UsageError if Compose is not installed, or refuses the file
 */
export function resolveComposeFile(path: string, text: string) {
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
  const { error, status, stdout, stderr } = spawnSync(
    "docker",
    ["compose", ...paths.flatMap((each) => ["--file", each]), "config", "--format", "json"],
    { input, encoding: "utf8", maxBuffer: outputBytesMax },
  );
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
  return { json: stdout, warnings };
}

/** Into a pipe, Compose logs lines such as `time="…" level=warning msg="…"`. */
function withoutLogFields(line: string): string {
  return /^time=.* msg="(.*)"$/.exec(line)?.[1]?.replace(/\\(["\\])/g, "$1") ?? line;
}
