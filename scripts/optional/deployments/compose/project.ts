/**
 * Turns the output of `docker compose config --format json` into deployments, one for each service. Nothing in the file
 * is dropped without a word: a key is applied, passed over with a note, or refused.
 */
import { parseInput } from "../../../../node/src/framework/validation.ts";
import { deploymentSpec } from "../../../../node/src/optional/deployments/spec.ts";
import { UsageError } from "../../../lib/command.ts";
import { type FindBuiltImage, formatBuildAdvice } from "./builtImages.ts";
import { withJsonDefaults } from "./jsonDefaults.ts";
import { tooLargeAdvice } from "./localFiles.ts";
import { findOtherKeys, type OtherKey } from "./otherKeys.ts";
import {
  type ComposeFile,
  type Condition,
  composeFile,
  type Findings,
  type Service,
} from "./schema.ts";
import { readService, type SpecInput } from "./service.ts";

type Dependency = {
  readonly name: string;
  readonly condition: Condition;
  /** If it is not, the service starts even if the condition fails. */
  readonly isRequired: boolean;
};

export type ComposeService = {
  /** Its name in the file. */
  readonly name: string;
  readonly settings: SpecInput;
  /** The contents of its secret files in Base64, by path. They are not sealed yet. */
  readonly secretFiles: Readonly<Record<string, string>>;
  readonly dependencies: readonly Dependency[];
  readonly notes: readonly string[];
  readonly passedOver: readonly string[];
};

export type ProjectOptions = {
  /** Reads only this service, so that problems of the others do not matter. */
  readonly only?: string | undefined;
  /** The Compose file as the user named it; undefined if Compose ran elsewhere. */
  readonly path?: string | undefined;
  /** Whether the user gave JSON, which has two defaults of its own. */
  readonly isJson?: boolean;
  readonly findBuiltImage: FindBuiltImage;
};

/**
 * @returns `services`: each after the services that it depends on; `names`: of all services of the file
 * @throws UsageError that names every problem
 */
export async function readComposeProject(content: unknown, options: ProjectOptions) {
  const parsed = composeFile.safeParse(content);
  if (!parsed.success) {
    throw refusal(parsed.error.issues.map(({ path, message }) => `${path.join(".")}: ${message}`));
  }
  const file = parsed.data;
  const names = Object.keys(file.services ?? {});
  const { only, isJson = false } = options;
  if (only !== undefined && !names.includes(only)) {
    throw new UsageError(`expected --name with one of the file's services: ${names.join(", ")}`);
  }
  const otherKeys = findOtherKeys(content, file);
  const problems = otherKeys.flatMap(({ service, key, refusal: reason }) =>
    service === null && reason !== null ? `${key}: ${reason}` : [],
  );
  if (names.length === 0)
    problems.push(
      "services: expected at least one. For services with `profiles`, set COMPOSE_PROFILES",
    );
  const services: ComposeService[] = [];
  const unbuilt: [string, Service][] = [];
  for (const [name, service] of sortByDependencies(file, problems)) {
    if (name !== (only ?? name)) continue;
    const isBuilt = service.build !== undefined;
    // Compose names a built image like this if the service has no `image`.
    const tag = service.image ?? `${file.name}-${name}`.toLowerCase();
    const built = isBuilt ? await options.findBuiltImage(tag, service.image !== undefined) : null;
    if (isBuilt && built === null) unbuilt.push([name, service]);
    const image = built?.image ?? tag;
    const read = readOneService({ file, name, service, image, otherKeys, isJson }, problems);
    services.push({ ...read, notes: [...read.notes, ...(built?.note ? [built.note] : [])] });
  }
  if (unbuilt.length > 0) problems.push(...formatBuildAdvice(unbuilt, options.path));
  if (problems.length > 0) throw refusal(problems);
  return { names, services };
}

function refusal(problems: readonly string[]): UsageError {
  const heading = "nothing was changed, because this Compose file cannot run as it is written:";
  return new UsageError([heading, ...new Set(problems)].join("\n  "));
}

type ServiceInFile = {
  readonly file: ComposeFile;
  readonly name: string;
  readonly service: Service;
  readonly image: string;
  readonly otherKeys: readonly OtherKey[];
  readonly isJson: boolean;
};

/** @param problems receives the service's problems */
function readOneService(input: ServiceInFile, problems: string[]): ComposeService {
  const { file, name, image, otherKeys, isJson } = input;
  const notes: string[] = [];
  const findings: Findings = {
    refuse: (key, reason) => problems.push(`services.${name}.${key}: ${reason}`),
    note: (text) => notes.push(text),
  };
  const service = isJson ? withJsonDefaults(file, name, input.service, findings) : input.service;
  if (service.image === undefined && service.build === undefined) {
    findings.refuse("image", "expected one, or `build`");
  }
  // These are read, but a user must not expect a container of that name, a port that is closed, or an emulator.
  const passedOver: string[] = (["container_name", "expose", "platform"] as const).filter(
    (key) => service[key] !== undefined,
  );
  for (const { service: owner, key, refusal: reason } of otherKeys) {
    if (reason === null && (owner ?? name) === name) passedOver.push(key);
    else if (reason !== null && owner === name) findings.refuse(key, reason);
  }
  const { settings, secretFiles } = readService(file, name, service, findings);
  const dependencies = readDependencies(file, service, findings);
  const checked = parseInput(deploymentSpec, `services.${name}`, { ...settings, image });
  for (const problem of "problems" in checked ? checked.problems : []) {
    const advice = settings.files && /bytes of JSON/.test(problem) ? `. ${tooLargeAdvice}` : "";
    problems.push(problem + advice);
  }
  return { name, settings: { ...settings, image }, secretFiles, dependencies, notes, passedOver };
}

function readDependencies(file: ComposeFile, { depends_on = {} }: Service, findings: Findings) {
  return Object.entries(depends_on).flatMap(
    ([name, { condition = "service_started", required = true }]) => {
      const other = file.services?.[name];
      // Compose leaves out an optional service whose profile is not enabled.
      if (other === undefined) return [];
      const { disable, test = [] } = other.healthcheck ?? {};
      if (condition === "service_healthy" && (disable === true || test[0] === "NONE")) {
        findings.refuse(
          "depends_on",
          `${name} has its health check turned off. Use service_started`,
        );
      }
      const isRestarted = ["always", "unless-stopped"].includes(other.restart ?? "no");
      if (condition === "service_completed_successfully" && isRestarted) {
        findings.refuse("depends_on", `${name} never completes. Remove its \`restart\``);
      }
      return { name, condition, isRequired: required };
    },
  );
}

/** @param problems receives the services that depend on each other */
function sortByDependencies(file: ComposeFile, problems: string[]): readonly [string, Service][] {
  const remaining = new Map(Object.entries(file.services ?? {}));
  const ordered: [string, Service][] = [];
  while (remaining.size > 0) {
    const next = [...remaining].find(([, { depends_on = {} }]) =>
      Object.keys(depends_on).every((name) => !remaining.has(name)),
    );
    if (next === undefined) {
      problems.push(`depends_on: ${[...remaining.keys()].join(", ")} depend on each other`);
      break;
    }
    ordered.push(next);
    remaining.delete(next[0]);
  }
  return [...ordered, ...remaining];
}
