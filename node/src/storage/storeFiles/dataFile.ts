/**
 * A value file or an index file. It is written once, from start to end, by one boot of one member. Its name is random,
 * so a file of the same name on another member has the same bytes, though it may lack some of them.
 */
import { randomBytes } from "node:crypto";
import {
  closeSync,
  fstatSync,
  open,
  openSync,
  read,
  readdirSync,
  readSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Disk } from "../disk.ts";
import { isSystemError } from "../faults.ts";

export const dataFileName = /^[0-9a-f]{24}\.(values|index)$/;

export function randomFileName(kind: "values" | "index"): string {
  return `${randomBytes(12).toString("hex")}.${kind}`;
}

export function listDataFiles(directory: string): string[] {
  return readdirSync(directory).filter((name) => dataFileName.test(name));
}

const openFile = promisify(open);

/**
 * Reads one file, and keeps it open. Bytes that cannot be read are omitted, which callers detect when they check the
 * hashes.
 */
export class FileReader {
  readonly path: string;
  #descriptor: number | null = null;
  #readsInFlight = 0;
  /** Descriptors that are closed when no read uses them any more. */
  readonly #stale: number[] = [];

  constructor(directory: string, name: string) {
    this.path = join(directory, name);
  }

  /**
   * @param buffer a buffer to reuse, of at least `length` bytes
   * @returns fewer bytes if the file is shorter, is missing or cannot be read
   */
  async read(offset: number, length: number, buffer?: Buffer): Promise<Buffer> {
    const bytes = buffer?.subarray(0, length) ?? Buffer.allocUnsafe(length);
    this.#readsInFlight += 1;
    try {
      const descriptor = this.#descriptor ?? this.#adopt(await openFile(this.path, "r", 0o600));
      return bytes.subarray(0, await readInto(descriptor, bytes, offset));
    } catch (error) {
      if (!isSystemError(error)) throw error;
      return bytes.subarray(0, 0);
    } finally {
      this.#readsInFlight -= 1;
      this.#closeStale();
    }
  }

  /** Like `read`, but blocks the event loop. */
  readBlocking(offset: number, length: number, buffer?: Buffer): Buffer {
    try {
      return this.readOrThrow(offset, length, buffer);
    } catch (error) {
      if (!isSystemError(error)) throw error;
      return Buffer.alloc(0);
    }
  }

  /**
   * Like `readBlocking`, but throws on errors.
   * @returns fewer bytes only if the file is shorter or missing
   * @throws any other operating system error
   */
  readOrThrow(offset: number, length: number, buffer?: Buffer): Buffer {
    const bytes = buffer?.subarray(0, length) ?? Buffer.allocUnsafe(length);
    try {
      const descriptor = this.#descriptor ?? this.#adopt(openSync(this.path, "r"));
      return bytes.subarray(0, readSync(descriptor, bytes, 0, length, offset));
    } catch (error) {
      if (!isSystemError(error) || error.code !== "ENOENT") throw error;
      return bytes.subarray(0, 0);
    }
  }

  /** @returns the file's size; 0 if it is missing or cannot be read */
  readSize(): number {
    try {
      return statSync(this.path, { throwIfNoEntry: false })?.size ?? 0;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      return 0;
    }
  }

  /** Whether the open file has been deleted or replaced, so that a restart would not find what this reader reads. */
  isDetached(): boolean {
    if (this.#descriptor === null) return false;
    try {
      const named = statSync(this.path, { throwIfNoEntry: false });
      return named === undefined || named.ino !== fstatSync(this.#descriptor).ino;
    } catch (error) {
      if (!isSystemError(error)) throw error;
      return false;
    }
  }

  /** A later read opens the file again. */
  close(): void {
    if (this.#descriptor !== null) this.#stale.push(this.#descriptor);
    this.#descriptor = null;
    this.#closeStale();
  }

  /** Several reads may have opened the file at once. */
  #adopt(descriptor: number): number {
    if (this.#descriptor === null) this.#descriptor = descriptor;
    else this.#stale.push(descriptor);
    return descriptor;
  }

  #closeStale(): void {
    if (this.#readsInFlight > 0) return;
    for (const descriptor of this.#stale.splice(0)) closeSync(descriptor);
  }
}

function readInto(descriptor: number, bytes: Buffer, offset: number): Promise<number> {
  return new Promise((resolve, reject) => {
    read(descriptor, bytes, 0, bytes.length, offset, (error, bytesRead) => {
      if (error === null) resolve(bytesRead);
      else reject(error);
    });
  });
}

/** Opens a file, calls `write`, and closes the file again. */
export async function writeInto<Result>(
  disk: Disk,
  path: string,
  write: (writeAt: (bytes: Uint8Array, offset: number) => Promise<void>) => Promise<Result>,
): Promise<Result> {
  const file = await disk.open(path, "keep");
  try {
    return await write((bytes, offset) => file.write(bytes, offset));
  } finally {
    await file.close();
  }
}
