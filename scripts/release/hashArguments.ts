/** Parses the entries of the contract's allow-lists, for options that may be repeated. */
import { createHash } from "node:crypto";
import { InvalidArgumentError } from "commander";
import { findWeakImage } from "./osImages.ts";

export function collectBytes32(text: string, previous: readonly string[]): readonly string[] {
  const digits = text.replace(/^0x/, "").toLowerCase();
  if (!/^[0-9a-f]{64}$/.test(digits)) throw new InvalidArgumentError("Expected 64 hex digits.");
  if (/^(.)\1+$/.test(digits))
    throw new InvalidArgumentError("Expected a real hash, not one digit repeated.");
  return [...previous, `0x${digits}`];
}

/** `sha256sum` prints the hash of no bytes if the command before it in a pipe fails. */
export function collectFileHashes(text: string, previous: readonly string[]): readonly string[] {
  if (!text.toLowerCase().endsWith(createHash("sha256").digest("hex")))
    return collectBytes32(text, previous);
  throw new InvalidArgumentError("That is the hash of an empty file. Expected the real file's.");
}

export function parseImageHash(text: string, previous: string | undefined): string {
  const [hash, ...others] = collectFileHashes(text, previous === undefined ? [] : [previous]);
  if (hash === undefined || others.length > 0)
    throw new InvalidArgumentError("Expected the hash of one image.");
  const weak = findWeakImage(hash);
  if (weak === null) return hash;
  throw new InvalidArgumentError(
    `That is ${weak.name}, which is ${weak.kind}. Expected a newer production image.`,
  );
}
