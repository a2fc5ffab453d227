/**
 * Computes the compose hash as dstack does, and finds the inputs of a compose file that the hash does not cover.
 *
 * dstack hashes the file's bytes as they were deployed. Whitespace, the order of keys and unknown fields all count, so
 * nothing here parses a file and writes it out again.
 *
 * @see dstack: `sha256(tcb_info.app_compose) == compose_hash`
 */

import { createHash } from "node:crypto";
import { Lexer, parse } from "yaml";
import {
  findForbiddenHostVariables,
  hostSettableVariables,
} from "../../node/src/config/hostVariables.ts";
import { parseExactJson, splitLines } from "../../node/src/lib/textFile.ts";

/** @returns 64 hex digits, without 0x, as dstack spells it */
export function computeComposeHash(file: Uint8Array): string {
  return createHash("sha256").update(file).digest("hex");
}

const fileKeys = ["env_file", "label_file", "include"];

/** No guest could boot from the file. */
export class AppComposeError extends Error {
  override readonly name = "AppComposeError";
}

/**
 * Lists the inputs that the hash of this app-compose.json does not pin, one sentence each. This helps whoever approves
 * a hash, but does not protect against a malicious author: it parses only lines and flow mappings, not all of YAML.
 *
 * @throws AppComposeError if the bytes are not a JSON object in UTF-8
 */
export function findUnpinnedInputs(file: Uint8Array): readonly string[] {
  const { docker_compose_file: compose, allowed_envs: allowed } = parseAppCompose(file);
  if (typeof compose !== "string") {
    return ["it has no docker_compose_file: expected one; nothing else was checked"];
  }
  const lines = splitLines(withoutComments(compose));
  const unpinned = lines.flatMap((line, index) => [
    ...findYamlValues("build", line).map(
      () => `line ${index + 1} builds an image: expected image: name@sha256:…, made beforehand`,
    ),
    ...fileKeys
      .filter((key) => findYamlValues(key, line).length > 0)
      .map((key) => `line ${index + 1} reads another file by ${key}: expected its content here`),
    ...findYamlValues("image", line).flatMap((image) => checkImagePinned(image, index + 1)),
    ...findHostVariables(line).map(
      (name) =>
        `line ${index + 1} takes ${name} from the environment, whose values the host can choose: ` +
        "expected the value itself",
    ),
  ]);
  const hasImage = lines.some((line) => findYamlValues("image", line).length > 0);
  const missingImageProblems = hasImage ? [] : ["it names no image: expected image: name@sha256:…"];
  return [
    ...unpinned,
    ...findFileFields(compose).map(
      (path) => `${path} reads another file: expected its content here`,
    ),
    ...missingImageProblems,
    ...checkAllowedEnvs(allowed),
  ];
}

/** `file` is a common word in the content of configs too, so only its place in the document shows what it means. */
function findFileFields(compose: string): readonly string[] {
  let document: unknown;
  try {
    document = parse(compose, { merge: true, logLevel: "silent" });
  } catch {
    // An alias is unknown, or is used too often. The checks of single lines still apply.
    return [];
  }
  const list = (section: string) => Object.entries(Object(Object(document)[section]));
  const owners = [
    ...["configs", "secrets"].flatMap((section) =>
      list(section).map(([name, value]) => [`${section}.${name}`, value] as const),
    ),
    ...list("services").map(
      ([name, service]) => [`services.${name}.extends`, Object(service).extends] as const,
    ),
  ];
  return owners.filter(([, value]) => "file" in Object(value)).map(([path]) => `${path}.file`);
}

/** @throws AppComposeError */
export function parseAppCompose(file: Uint8Array): Readonly<Record<string, unknown>> {
  const refuse = (reason: string) =>
    new AppComposeError(`it is not an app-compose.json: ${reason}`);
  let content: unknown;
  try {
    content = parseExactJson(file);
  } catch (error) {
    throw refuse(error instanceof Error ? error.message : String(error));
  }
  if (typeof content !== "object" || content === null || Array.isArray(content)) {
    throw refuse("expected a JSON object");
  }
  return content as Readonly<Record<string, unknown>>;
}

function checkImagePinned(image: string, line: number): readonly string[] {
  // `$$` is a plain dollar sign in a compose file.
  if (/\$(?!\$)/.test(image.replaceAll("$$", ""))) {
    return [
      `line ${line} names an image by a variable, ${image}: the hash covers the text, not the ` +
        "variable's value; expected name@sha256:…",
    ];
  }
  if (/@sha256:[0-9a-f]{64}$/.test(image)) return [];
  if (/^(?:\*|[>|]|$)/.test(image))
    return [`line ${line} names its image elsewhere: expected name@sha256:… on that line`];
  return [`line ${line} names an image without digest, ${image}: expected name@sha256:…`];
}

function checkAllowedEnvs(allowedEnvs: unknown): readonly string[] {
  const names = findForbiddenHostVariables(
    Array.isArray(allowedEnvs) ? allowedEnvs.map(String) : [],
  );
  if (names.length === 0) return [];
  const expectation = `expected none but ${hostSettableVariables.join(", ")}`;
  return [
    `allowed_envs lets the host set ${names.join(", ")}, so no node would join the cluster: ${expectation}`,
  ];
}

/** Lists the variables in a line, except variables in an image name and variables that the host is allowed to set. */
function findHostVariables(line: string): readonly string[] {
  const [, key = ""] = /^\s*(?:-\s+)?["']?(\w+)["']?\s*[:=]/.exec(line) ?? [];
  if (key === "image" && findYamlValues(key, line).length > 0) return [];
  const names = [...line.replaceAll("$$", "").matchAll(/\$\{?([A-Za-z_]\w*)/g)].map(
    ([, name = ""]) => name,
  );
  return names.filter((name) => name !== key || !hostSettableVariables.includes(name));
}

/** Reads block style (`image: a`, `- image: a`) and flow style (`{ image: a, … }`). */
function findYamlValues(key: string, line: string): readonly string[] {
  const field = new RegExp(
    `(?:^\\s*(?:-\\s+)*|[{,]\\s*)["']?${key}["']?\\s*:(?:\\s+(\\$\\{[^}]*\\}[^,}]*|[^,{}]*)|$)`,
    "g",
  );
  return [...line.matchAll(field)].map(([, value = ""]) => unquoted(value));
}

/** Removes quotes, and any anchor or tag before them. */
function unquoted(value: string): string {
  const plain = value.trim().replace(/^(?:[&!]\S+\s+)+/, "");
  return plain.replace(/^(["'])(.*)\1$/, "$2");
}

/** A `#` in quotes or in a block of text begins no comment. The lexer's own marks are control characters. */
function withoutComments(yaml: string): string {
  const tokens = [...new Lexer().lex(yaml)];
  return tokens.filter((token) => !/^#|^(?!\s)\p{Cc}$/u.test(token)).join("");
}
