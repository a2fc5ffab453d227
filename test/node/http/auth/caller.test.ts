/** Anonymous callers are told how to authenticate, but not that another user has the permission. */
import { expect, test } from "vitest";
import { createDenialHandler } from "../../../../node/src/http/auth/caller.ts";
import { problemResponse } from "../../../../node/src/http/message/problem.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { EtcdError } from "../../../../node/src/stateMachine/etcd/errors.ts";

const respondToDenial = (token: string | undefined, error: Error) => {
  try {
    return createDenialHandler({ token, socket: null })(error);
  } catch (refused) {
    const { status, headers, body } = problemResponse(refused);
    return { status, headers, ...(JSON.parse(body) as { code: string; detail: string }) };
  }
};
const reason = "permission denied";
const denials = [
  new CallError({ code: "command.denied", reason }, reason),
  new EtcdError("permissionDenied"),
  new EtcdError("userEmpty"),
];

test.each(denials)(
  'the error "$message" gives 401 without a token, and 403 with a token',
  (denial) => {
    for (const none of [undefined, ""]) {
      const response = respondToDenial(none, denial);
      expect(response).toMatchObject({ status: 401, headers: { "www-authenticate": "Bearer" } });
      expect(response.detail).toContain("no token: expected the header Authorization: Bearer …");
    }
    const denied = { status: 403, code: "command.denied", detail: denial.message };
    expect(respondToDenial("somebody's", denial)).toMatchObject(denied);
  },
);

test("an error that is not about permissions is passed on unchanged", () => {
  const error = new CallError({ code: "leader.unknown" }, "nobody leads");
  expect(respondToDenial(undefined, error)).toMatchObject({ status: 503, code: "leader.unknown" });
});
