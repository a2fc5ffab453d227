/** Reads and prints sizes in bytes. */

export const mebibyte = 2 ** 20;

/**
 * Reads a number with an optional unit, in upper or lower case. As in Docker, `k`, `m`, `g` and `t` are powers of 1024,
 * like `KiB` and `Ki`. `kB`, `MB`, `GB` and `TB` are powers of 1000.
 *
 * @returns whole bytes; undefined if the text is not a size
 */
export function readSize(text: string): number | undefined {
  const match = /^(?:(\d+) ?b?|(\d+(?:\.\d+)?) ?([kmgt])(|i|ib|b))$/.exec(
    text.trim().toLowerCase(),
  );
  if (match === null) return undefined;
  const [, plainBytes, number, prefix = "", suffix] = match;
  const unit = (suffix === "b" ? 1_000 : 1_024) ** ("kmgt".indexOf(prefix) + 1);
  const bytes = plainBytes === undefined ? Math.floor(Number(number) * unit) : Number(plainBytes);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

/** Rounds down, and gives a text that `readSize` accepts. */
export function formatMebibytes(bytes: number): string {
  return `${Math.floor(bytes / mebibyte)}MiB`;
}
