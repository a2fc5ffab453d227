/**
 * `NODE_MEMORY_LIMIT`, the memory limit of a node's container. It is set like a node's variable, but the container
 * engine reads it. It is part of the text that the compose hash covers, so a host cannot change it.
 */
import { findMemoryQuotaProblem, memoryLimitBytesMin } from "../../node/src/config/quotas.ts";
import { formatMebibytes, mebibyte, readSize } from "../../node/src/config/sizes.ts";

/** V8 gives its old generation at most half of the memory. The compose file's options add this young generation. */
const youngGenerationBytes = 96 * mebibyte;

/**
 * Checks the limit, and also reports a memory quota with which the nodes would refuse to start. An empty string means
 * that the value is not set.
 */
export function findMemoryLimitProblems(limit: string, memoryQuota: string): readonly string[] {
  if (limit === "") return [];
  const limitBytes = readSize(limit);
  if (limitBytes === undefined || limitBytes < memoryLimitBytesMin) {
    const minimumText = formatMebibytes(memoryLimitBytesMin);
    const expected = `a size of at least ${minimumText}, such as 1536MiB or 2g`;
    return [`NODE_MEMORY_LIMIT: expected ${expected}, got ${JSON.stringify(limit)}`];
  }
  const heapBytes = limitBytes / 2 + youngGenerationBytes;
  const problem = findMemoryQuotaProblem(readSize(memoryQuota) ?? null, limitBytes, heapBytes);
  return problem === null ? [] : [problem];
}

/**
 * Sets the limit, whose line is commented out in the template.
 *
 * @param limit must have passed `findMemoryLimitProblems`
 * @throws Error if the template has no line for it
 */
export function withMemoryLimit(composeFile: string, limit: string): string {
  if (limit === "") return composeFile;
  const line = /^( +)# mem_limit: NODE_MEMORY_LIMIT$/m;
  if (!line.test(composeFile)) {
    throw new Error("the release's compose file has no NODE_MEMORY_LIMIT");
  }
  return composeFile.replace(line, `$1mem_limit: ${readSize(limit)}`);
}
