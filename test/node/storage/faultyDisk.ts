/** The real disk, with faults on demand: what a full or failing device does to the journal. */
import type { Disk, DiskFile } from "../../../node/src/storage/disk.ts";

export type Fault = {
  readonly code: "ENOSPC" | "EIO" | "EDQUOT";
  /** How many of the written bytes still reach the file. */
  readonly arrivingBytes: number;
  /** Which writes fail. With EIO, changes of size fail too. */
  readonly strikes: (path: string, position: number) => boolean;
};

export type FaultyDisk = Disk & {
  /** Applies until `heal`. */
  fail(fault: Fault): void;
  heal(): void;
  /** All attempts, including the failed ones. */
  readonly writes: readonly { readonly path: string; readonly position: number }[];
};

const errorMessages = {
  ENOSPC: "no space left on device",
  EIO: "i/o error",
  EDQUOT: "disk quota exceeded",
} as const;

export function faultyDisk(inner: Disk): FaultyDisk {
  const writes: { path: string; position: number }[] = [];
  let fault: Fault | null = null;

  function wrap(file: DiskFile): DiskFile {
    return {
      ...file,
      async write(bytes, position) {
        writes.push({ path: file.path, position });
        // The disk may be repaired while the part that arrives is written.
        const now = fault;
        if (now?.strikes(file.path, position) !== true) return file.write(bytes, position);
        await file.write(bytes.subarray(0, now.arrivingBytes), position);
        throw systemError(now.code, "write");
      },
      async truncate(lengthBytes) {
        const isAffected = fault?.strikes(file.path, lengthBytes) === true;
        if (isAffected && fault?.code === "EIO") throw systemError("EIO", "ftruncate");
        return file.truncate(lengthBytes);
      },
    };
  }

  return {
    ...inner,
    writes,
    open: async (path, content) => wrap(await inner.open(path, content)),
    fail(next) {
      fault = next;
    },
    heal() {
      fault = null;
    },
  };
}

function systemError(code: Fault["code"], syscall: string): Error {
  const message = `${code}: ${errorMessages[code]}, ${syscall}`;
  return Object.assign(new Error(message), { code, syscall });
}
