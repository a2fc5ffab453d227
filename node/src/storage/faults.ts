import { ClusterError } from "../errors.ts";

export type StorageFault =
  /** Another running process has locked the directory. */
  | { readonly code: "storage.locked"; readonly directory: string; readonly holder: string }
  /** Written by another release. Nothing in the directory was changed. */
  | {
      readonly code: "storage.versionUnknown";
      readonly path: string;
      readonly version: number;
      readonly versionSupported: number;
    }
  /** The operating system refuses access to the path, whatever the file's content. */
  | { readonly code: "storage.unusable"; readonly path: string; readonly reason: string }
  /** The snapshot's seal (an HMAC) does not match this cluster's key. Nothing in the directory was changed. */
  | { readonly code: "storage.unsealed"; readonly path: string }
  /** The journal was closed before the write was durable, or before it was requested. */
  | { readonly code: "storage.closed"; readonly directory: string };

export class StorageError extends ClusterError<StorageFault> {
  override readonly name = "StorageError";
}

/** Whether the error comes from the operating system, and not from this program. */
export function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && "syscall" in error && "code" in error;
}

/** Runs `action`, and converts errors of the operating system to a fault that names the path. */
export function withStorageErrors<Result>(path: string, action: () => Result): Result {
  try {
    return action();
  } catch (error) {
    throw toStorageError(path, error);
  }
}

/**
 * Converts an error that occurred at or below `fallbackPath` to a StorageError. Only operating system errors are
 * converted.
 */
export function toStorageError(fallbackPath: string, error: unknown): unknown {
  if (!isSystemError(error) && !isTooLarge(error)) return error;
  // The error of a failed read does not include the file's path.
  const path = (isSystemError(error) ? error.path : undefined) ?? fallbackPath;
  const fault = { code: "storage.unusable", path, reason: error.message } as const;
  return new StorageError(fault, `cannot use ${path}: ${error.message}`, { cause: error });
}

/** Node.js cannot read more than 2 GiB at once. No file that is read this way should be so large. */
function isTooLarge(error: unknown): error is Error {
  return error instanceof Error && "code" in error && error.code === "ERR_FS_FILE_TOO_LARGE";
}
