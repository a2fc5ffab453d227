import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { describe, getErrorMessage } from "../../../node/src/errors.ts";
import { describeError } from "../../../scripts/lib/failure.ts";

const catchError = (act: () => unknown): unknown => {
  try {
    return act();
  } catch (error) {
    return error;
  }
};

test("system error codes are translated into readable messages", () => {
  const file = import.meta.filename;
  expect(describeError(catchError(() => readFileSync(join(file, "x"))))).toBe(
    `${join(file, "x")}: a part of that path is a file; expected a folder`,
  );
  const absent = join(import.meta.dirname, "absent");
  expect(describeError(catchError(() => readFileSync(absent)))).toBe(
    `${absent}: there is no such file or folder`,
  );
  const foreign = Object.assign(new Error("kill EPERM"), { code: "EPERM", syscall: "kill" });
  expect(describeError(foreign)).toMatch(/^a process belongs to another user: /);
  expect(describeError(new Error("as it is"))).toBe("as it is");
  expect(describeError("a text")).toBe("a text");
});

test("a failed disposal does not hide the error that came before it", () => {
  const error = catchError(() => {
    using cleanup = new DisposableStack();
    cleanup.defer(() => readFileSync(import.meta.dirname));
    throw new Error("the backup is damaged");
  });
  for (const describeAny of [describeError, getErrorMessage, describe])
    expect(describeAny(error)).toMatch(
      /the backup is damaged.*; cleaning up failed too: .*EISDIR/s,
    );
});
