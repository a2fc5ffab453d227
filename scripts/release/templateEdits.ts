/** Edits of a release's compose file. They change its text, because its comments and layout are part of the compose hash. */

/** @throws Error if the file lacks the line, as that of an older release may */
function replaceLine(composeFile: string, line: RegExp, replacement: string, part: string): string {
  if (!line.test(composeFile))
    throw new Error(`the release's compose file has no line for ${part}; use a newer release`);
  return composeFile.replace(line, replacement);
}

/** The template has its optional mounts as comments, so that a node has no access to a path that it does not need. */
export function withMount(composeFile: string, path: string): string {
  const line = new RegExp(`^( +)# (- ${RegExp.escape(path)}:)`, "m");
  return replaceLine(composeFile, line, "$1$2", `the mount of ${path}`);
}

export function withPort(composeFile: string, entry: string): string {
  return replaceLine(composeFile, /^( +ports: \[.*)\]$/m, `$1, "${entry}"]`, "the node's ports");
}
