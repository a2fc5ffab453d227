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
  const { code = "", path, syscall, message } = error as NodeJS.ErrnoException;
  const { [code]: words } = systemErrors;
  if (words === undefined) return message.replace(nodeAdvicePattern, "");
  if (syscall === "mkdir" && code === "ENOENT") {
    return `${path}: the system lets nobody make a folder there; expected one on a disk`;
  }
  if (syscall === "kill") return `a process is not this user's: ${words}`;
  return path === undefined ? message : `${path}: ${words}`;
}

/** Matches Node.js's advice about its own command-line options, which users of this program cannot set. */
const nodeAdvicePattern = /; if the root CA is installed locally, .*$/;

/** The meaning of system error codes, for users who do not know them. */
const systemErrors: Readonly<Record<string, string>> = {
  EACCES: "it may not be opened; expected one that this user may read and write",
  EPERM: "this is not permitted; expected to be run by the same user as before",
  EEXIST: "it exists already; expected a name that is not taken",
  EISDIR: "it is a folder; expected a file",
  ENOENT: "there is no such file or folder",
  ENOSPC: "the disk is full",
  ENOTDIR: "a part of that path is a file; expected a folder",
  EROFS: "the disk is read-only",
};
