/**
 * Commands that run inside a test print to the process's streams. Sent to the console instead, their text gets the
 * test's name, and Vitest can leave it out if the test passes.
 */
for (const [stream, level] of [
  [process.stdout, "log"],
  [process.stderr, "error"],
] as const) {
  stream.write = (chunk: string | Uint8Array, ...rest: readonly unknown[]): boolean => {
    if (chunk.length > 0) console[level](Buffer.from(chunk).toString().trimEnd());
    const done = rest.at(-1);
    if (typeof done === "function") queueMicrotask(() => done());
    return true;
  };
}
