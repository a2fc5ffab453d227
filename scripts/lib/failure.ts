import { describeSuppressed, getErrorMessage } from "../../node/src/errors.ts";
import { indentFurtherLines } from "../../node/src/runtime/lib/printable.ts";

/** The reason why a cluster cannot start, as a sentence that a user can act on. */
export class StartError extends Error {
  override readonly name: string = "StartError";
}

/** The reason why a membership change was refused or did not finish, as a sentence that a user can act on. */
export class ChangeError extends Error {
  override readonly name: string = "ChangeError";
}

export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  if (error instanceof SuppressedError) return describeSuppressed(error, describeError);
  const { code = "", path, syscall, message } = error as NodeJS.ErrnoException;
  if (message === "") return getErrorMessage(error);
  // The client library's errors repeat a member's text, which may repeat a caller's.
  if (["RefusedError", "UnansweredError"].includes(error.name)) return indentFurtherLines(message);
  // This is all that `fetch` says, whatever the reason.
  if (message === "fetch failed" && error.cause !== undefined) return describeError(error.cause);
  if (isUnknownAuthority(error))
    return `${message.replace(nodeAdvicePattern, "")}; to trust your own authority, name the file of its root in NODE_EXTRA_CA_CERTS`;
  const { [code]: explanation } = systemErrors;
  if (explanation === undefined) return message.replace(nodeAdvicePattern, "");
  if (syscall === "mkdir" && code === "ENOENT") {
    return `${path}: folders cannot be created there; expected a path on a disk`;
  }
  if (syscall === "kill") return `a process belongs to another user: ${explanation}`;
  return path === undefined ? message : `${path}: ${explanation}`;
}

/** Whether a server's certificate comes from an authority that is not trusted. */
export function isUnknownAuthority(error: unknown): boolean {
  const codes = [
    "SELF_SIGNED_CERT_IN_CHAIN",
    "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
    "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
  ];
  return error instanceof Error && "code" in error && codes.includes(String(error.code));
}

/** Matches Node.js's advice about its own command-line options, which users of this program cannot set. */
const nodeAdvicePattern = /; if the root CA is installed locally, .*$/;

/** The meaning of system error codes, for users who do not know them. */
const systemErrors: Readonly<Record<string, string>> = {
  EACCES: "permission denied; expected a path that this user can read and write",
  EPERM: "operation not permitted; run the command as the same user as before",
  EEXIST: "it already exists; expected an unused name",
  EISDIR: "it is a folder; expected a file",
  ENOENT: "there is no such file or folder",
  ENOSPC: "the disk is full",
  ENOTDIR: "a part of that path is a file; expected a folder",
  EROFS: "the disk is read-only",
};
